package record

import (
	"slices"
	"testing"
)

// withParts returns a record whose call of Each has begun the parts up to last, and has completed those up to done. The
// digest of a part is its number plus item.
func withParts(last, done, item uint64) *Record {
	r := new(Record)
	p := &Checkpoint{Name: "rows", Key: "key"}
	for n := uint64(1); n <= last; n++ {
		p.Begin(n, n+item)
		if n <= done {
			p.Complete(n)
		}
	}
	if last > 0 {
		r.Checkpoints = append(r.Checkpoints, p)
	}
	return r
}

func TestPartThatHasOnlyBegunIsNoProgress(t *testing.T) {
	retried := withParts(2, 0, 0)
	retried.AcceptCorrections()

	for name, c := range map[string]struct {
		own, other *Record
		want       bool
	}{
		"the other has begun more":           {withParts(2, 2, 0), withParts(4, 0, 0), true},
		"only the other has begun any":       {withParts(0, 0, 0), withParts(4, 0, 0), true},
		"the other has done an open part":    {withParts(4, 0, 0), withParts(2, 2, 0), false},
		"the other has done a later part":    {withParts(1, 1, 0), withParts(4, 2, 0), false},
		"the other has begun other items":    {withParts(2, 0, 0), withParts(2, 0, 7), false},
		"the other has done other items":     {withParts(2, 2, 0), withParts(4, 2, 7), false},
		"only the other accepts corrections": {withParts(2, 0, 0), retried, false},
		"only we accept corrections":         {retried, withParts(2, 0, 0), true},
	} {
		if got := c.own.HasProgressOf(c.other); got != c.want {
			t.Errorf("%s: HasProgressOf = %v, want %v", name, got, c.want)
		}
	}
}

func TestPartsThatOnlyTheOtherSideHasBegunStayOpen(t *testing.T) {
	for _, done := range []uint64{0, 2} {
		r := withParts(done, done, 0)
		r.AddDoubtsOf(withParts(4, 0, 0))

		got := r.checkpointNamed("rows")
		want := withParts(4, done, 0).Checkpoints[0]
		if len(r.Checkpoints) != 1 || got.Key != want.Key || got.Sum != want.Sum || !slices.Equal(got.Open, want.Open) {
			t.Errorf("with %d done parts the checkpoint is %+v, want %+v", done, got, want)
		}
	}
}
