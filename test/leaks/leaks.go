// Package leaks has the options of goleak for tests that run an instance or a cache in their own process.
package leaks

import "go.uber.org/goleak"

const memberlist = "github.com/hashicorp/memberlist.(*Memberlist)."

// Gossip ignores the goroutines of memberlist that wait for the answer to a probe. Nothing can interrupt them, and they
// end by themselves some seconds after gossip has stopped, which is later than goleak looks.
func Gossip() []goleak.Option {
	return []goleak.Option{
		goleak.IgnoreAnyFunction(memberlist + "probeNode"),
		goleak.IgnoreAnyFunction(memberlist + "handleIndirectPing.func2"),
	}
}
