// Package announce has the facts that an instance announces to its peers in its heartbeats, for their elections: the
// list of voters, the reasons why it cannot work, and the state of its service. Package heartbeat encodes
// them.
package announce

func set[B Traits | Reasons | Service](bits *B, cond bool, more B) {
	if cond {
		*bits |= more
	}
}
