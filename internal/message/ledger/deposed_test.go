package ledger

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// deposedRecords is a store that has only the records of deposed masters.
type deposedRecords struct {
	Store
	all []record.Record
}

func (s deposedRecords) Deposed(string) ([]record.Record, bool) { return s.all, true }

// deposedAt returns the record of a master that has begun the effect "open", and the parts of "post" up to last.
func deposedAt(last uint64) record.Record {
	r := record.New(record.Delivery, "day.csv", "files", record.StageActive)
	r.Effects = []record.Effect{{Name: "open", State: record.EffectBegun, Tries: 1}}
	r.Checkpoints = []*record.Checkpoint{{Name: "post", Last: last}}
	return r
}

// repeatedAfter begins some effects of a message that deposed masters had, and returns those that count as repeated.
func repeatedAfter(hasQuorum bool, deposed ...record.Record) (repeated []string) {
	l := New(deposedRecords{all: deposed})
	l.SetQuorum(hasQuorum)

	rec := record.New(record.Delivery, "day.csv", "files", record.StageActive)
	rec.Diverged = true
	r := reserve(rec, new(call.Begin), 1)
	r.deposed = l.loadDeposedWork(&r.Record)

	for _, n := range []effectName{
		{"open", ""}, {"post", "7"}, {"mail", "post#7/"}, {"post", "8"}, {"mail", "post#8/"}, {"close", ""},
	} {
		r.beginEffect(&call.Effect{Name: n.name, ID: n.id})
		if r.Effects[r.effectIndex(n)].Tries > 1 {
			repeated = append(repeated, n.name+n.id)
		}
	}
	return repeated
}

func TestOnlyWhatADeposedMasterCanHaveBegunIsRepeated(t *testing.T) {
	changed := func(change func(*record.Record)) []record.Record {
		r := deposedAt(7)
		change(&r)
		return []record.Record{r}
	}
	upTo7 := []string{"open", "post7", "mailpost#7/"}
	upTo8 := append(slices.Clone(upTo7), "post8", "mailpost#8/")
	all := append(slices.Clone(upTo8), "close")

	for name, tt := range map[string]struct {
		deposed []record.Record
		want    []string
	}{
		"one master":  {[]record.Record{deposedAt(7)}, upTo7},
		"two masters": {[]record.Record{deposedAt(8), deposedAt(3)}, upTo8},
		"an earlier producer": {
			changed(func(r *record.Record) { r.Earlier = []string{"close"} }), append(upTo7, "close"),
		},
		"no record":            {nil, all},
		"a done message":       {changed((*record.Record).Complete), all},
		"another hook":         {changed(func(r *record.Record) { r.Kind = record.Reported }), all},
		"another workflow":     {changed(func(r *record.Record) { r.Workflow = "orders" }), all},
		"another stamp":        {changed(func(r *record.Record) { r.Stamp = "2" }), all},
		"a damaged checkpoint": {changed(func(r *record.Record) { r.Checkpoints[0].Unreadable = []byte("{") }), all},
	} {
		if got := repeatedAfter(true, tt.deposed...); !slices.Equal(got, tt.want) {
			t.Errorf("%s: the repeated effects are %q, want %q", name, got, tt.want)
		}
	}

	if got := repeatedAfter(false, deposedAt(7)); !slices.Equal(got, all) {
		t.Errorf("without a quorum the repeated effects are %q, want %q", got, all)
	}
}
