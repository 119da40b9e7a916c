package members

import (
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/internal/host/statedir"
)

// ForElection returns what the election needs of a list.
func ForElection(l statedir.List) election.Members {
	in := election.Members{Digest: l.Digest()}
	for _, r := range l.Removals {
		in.Removals = append(in.Removals, election.Removal{Member: r.ID, Final: r.Final, List: r.List})
	}
	return in
}
