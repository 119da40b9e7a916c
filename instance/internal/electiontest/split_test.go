package electiontest

import "testing"

// The master dies while b and c cannot hear each other, so both claim. Each gets one of the two other votes, and is
// refused the second. One of them has to give up, although neither learns of the other's claim.
func TestSplitVoteOfCandidatesThatAreCutApart(t *testing.T) {
	t.Parallel()
	for seed := range 12 {
		r := mustRun(t, parse(`seed %d
			quorum 3
			net delay=1ms..40ms
			node a position=1
			node b position=2
			node c position=3
			node d
			node e
			0s start all
			19s expect master a
			20s cut b=c
			30s die a
			60s expect promotions 2`, seed))
		if len(r.Violations) > 0 {
			t.Errorf("seed %d: %v", seed, r.Violations[0])
		}
	}
}
