package mirror

import (
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/cache/cachetypes"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

// attemptOn returns an attempt that has completed the named effects.
func attemptOn(instance string, number uint32, effects ...string) record.Attempt {
	a := record.Attempt{Number: number, Instance: instance, Began: 1000 * int64(number)}
	for _, name := range effects {
		a.Add(record.Act{Name: name, Outcome: record.Completed})
	}
	return a
}

// deliveredBy returns a stored delivery with these attempts.
func deliveredBy(t *testing.T, stage record.Stage, attempts ...record.Attempt) []byte {
	story := record.Story{Attempts: attempts}
	r := record.New(record.Delivery, "o-1", "orders", stage)
	r.Attempts = story.Last().Number
	r.Since = 1000
	r.EncodedStory = codec.EncodeStory(&story)
	for _, a := range attempts {
		for _, act := range a.Acts {
			e := record.Effect{Name: act.Name, Order: r.NextOrder(), State: record.EffectCompleted, Tries: 1}
			r.Effects = append(r.Effects, e)
		}
	}

	envelope := codec.Envelope{Instance: story.Last().Instance, Started: story.Last().Began}
	envelope.SetRecord(&r, new([]byte))
	value, err := envelope.MarshalBinary()
	if err != nil {
		t.Fatal(err)
	}
	return value
}

func TestOnlyEffectsBehindTheForkAreListedAsRepeated(t *testing.T) {
	// The master a has charged before the split, and has gone on with the same attempt.
	theirs := deliveredBy(t, record.StageDone, attemptOn("a", 1, "charge", "ship", "mail"))
	for _, stage := range []record.Stage{record.StageDone, record.StageActive} {
		ours := deliveredBy(t, stage, attemptOn("a", 1, "charge"), attemptOn("b", 2, "ship"))
		verdict := messageOwner{}.Compare(cachetypes.Side{Value: ours}, cachetypes.Side{Value: theirs})
		if verdict == nil || len(verdict.Writes) != 1 || verdict.IsLost {
			t.Fatalf("%v: the verdict is %+v, want one write and no loss", stage, verdict)
		}

		kept := codec.Load("o-1", verdict.Writes[0].Value)
		if kept.Stage() != record.StageDone || !slices.Equal(kept.Repeated, []string{"ship"}) {
			t.Errorf("%v: the message is %v and lists %q; want done and only ship", stage, kept.Stage(), kept.Repeated)
		}

		story := codec.StoryOf(&kept)
		masters := []string{story.Last().Instance, story.Elsewhere.Instance}
		if slices.Sort(masters); !slices.Equal(masters, []string{"a", "b"}) {
			t.Errorf("%v: the story names the masters %q, want a and b", stage, masters)
		}
	}
}

func TestCancelledVersionIsListedOnWhicheverSideItIs(t *testing.T) {
	done := cachetypes.Side{Value: deliveredBy(t, record.StageDone, attemptOn("a", 1, "charge", "ship"))}
	cancelled := cachetypes.Side{Value: deliveredBy(t, record.StageCancelled, attemptOn("a", 1, "charge"))}

	if v := (messageOwner{}).Compare(done, cancelled); v == nil || !v.IsLost || v.ListsOurs {
		t.Errorf("for the other side's cancel, the verdict is %+v, want the loss of its version", v)
	}
	if v := (messageOwner{}).Compare(cancelled, done); v == nil || !v.IsLost || !v.ListsOurs {
		t.Errorf("for the master's cancel, the verdict is %+v, want the loss of its own version", v)
	}
}
