package ledger

import (
	"slices"
	"testing"
)

// deposedRecords is a store that has only the records of deposed masters.
type deposedRecords struct {
	Store
	all []Record
}

func (s deposedRecords) Deposed(string) ([]Record, bool) { return s.all, true }

// deposedAt returns the record of a master that has begun the effect "open", and the parts of "post" up to last.
func deposedAt(last uint64) Record {
	r := NewRecord("day.csv", "files", StageActive)
	r.Delivered = true
	r.Effects = []Effect{{Name: "open", State: EffectBegun, Tries: 1}}
	r.storeCheckpoint(&Checkpoint{Name: "post", Last: last})
	return r
}

// repeatedAfter begins some effects of a message that deposed masters had, and returns those that count as repeated.
func repeatedAfter(hasQuorum bool, deposed ...Record) (repeated []string) {
	l := New(deposedRecords{all: deposed})
	l.SetQuorum(hasQuorum)

	rec := NewRecord("day.csv", "files", StageActive)
	rec.Diverged = true
	r := reserve(rec, new(Call), 1)
	r.deposed = l.loadDeposedWork(&r.Record)

	for _, n := range []effectName{
		{"open", ""}, {"post", "7"}, {"mail", "post#7/"}, {"post", "8"}, {"mail", "post#8/"}, {"close", ""},
	} {
		r.beginEffect(&Call{Effect: n.name, EffectID: n.id})
		if r.Effects[r.effectIndex(n)].Tries > 1 {
			repeated = append(repeated, n.name+n.id)
		}
	}
	return repeated
}

func TestOnlyWhatADeposedMasterCanHaveBegunIsRepeated(t *testing.T) {
	changed := func(change func(*Record)) []Record {
		r := deposedAt(7)
		change(&r)
		return []Record{r}
	}
	upTo7 := []string{"open", "post7", "mailpost#7/"}
	upTo8 := append(slices.Clone(upTo7), "post8", "mailpost#8/")
	all := append(slices.Clone(upTo8), "close")

	for name, tt := range map[string]struct {
		deposed []Record
		want    []string
	}{
		"one master":           {[]Record{deposedAt(7)}, upTo7},
		"two masters":          {[]Record{deposedAt(8), deposedAt(3)}, upTo8},
		"an earlier producer":  {changed(func(r *Record) { r.Earlier = []string{"close"} }), append(upTo7, "close")},
		"no record":            {nil, all},
		"a done message":       {changed((*Record).complete), all},
		"another hook":         {changed(func(r *Record) { r.Delivered = false }), all},
		"another workflow":     {changed(func(r *Record) { r.Workflow = "orders" }), all},
		"another stamp":        {changed(func(r *Record) { r.Stamp = "2" }), all},
		"a damaged checkpoint": {changed(func(r *Record) { r.Effects[1].Result = []byte("{") }), all},
	} {
		if got := repeatedAfter(true, tt.deposed...); !slices.Equal(got, tt.want) {
			t.Errorf("%s: the repeated effects are %q, want %q", name, got, tt.want)
		}
	}

	if got := repeatedAfter(false, deposedAt(7)); !slices.Equal(got, all) {
		t.Errorf("without a quorum the repeated effects are %q, want %q", got, all)
	}
}
