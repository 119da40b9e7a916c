package stuck

import (
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
)

func oneOf[T any](dice *rand.Rand, values ...T) T { return values[dice.IntN(len(values))] }

// randomMessage returns a message that has changed at the time now.
func randomMessage(dice *rand.Rand, now time.Time) Message {
	stage := oneOf(dice, record.StageActive, record.StageActive, record.StageFailed, record.StageGivenUp)
	m := Message{Record: record.New(record.Delivery, "o-17", "orders", stage), InFlight: stage.IsInFlight()}
	flags := []*bool{&m.Runs, &m.Queued, &m.Unconfirmed, &m.Diverged, &m.Open, &m.Resumed, &m.Loose.Exhausted}
	for _, flag := range flags {
		*flag = dice.IntN(4) == 0
	}

	if dice.IntN(8) == 0 {
		m.Kind = record.Reported
	}
	m.Attempts = dice.Uint32N(6)
	m.Source = oneOf(dice, "", record.Repeats, record.Ordered)
	m.Reason = oneOf(dice, record.OwnError, record.Dropped)
	m.Owed = oneOf(dice, "", "", "refund")
	m.Effects = oneOf(dice, nil,
		[]record.Effect{{Name: "charge", State: record.EffectCompleted}},
		[]record.Effect{{Name: "charge", State: record.EffectBegun}})

	m.Redelivery = oneOf(dice, 0, 30*time.Second, time.Hour)
	m.Since = oneOf(dice, 0, now.UnixMilli()-dice.Int64N(60_000), now.UnixMilli()-dice.Int64N(3_000_000))
	m.Advanced = oneOf(dice, 0, now.UnixMilli()+dice.Int64N(60_000))
	return m
}

// This test fails for a rule that compares an age without the methods of ages.go.
func TestVerdictHoldsForAsLongAsItSays(t *testing.T) {
	const lifetime = 1000 * time.Hour
	changed := time.Unix(1_800_000_000, 0)

	for seed := range uint64(3000) {
		dice := rand.New(rand.NewPCG(seed, 0))
		m := randomMessage(dice, changed)
		classifyAt := func(age time.Duration) (v Verdict, holdsFor time.Duration) {
			m.Age = age
			v = Classify(&m, changed.Add(age))
			holdsFor, v.HoldsFor = v.HoldsFor, 0
			return v, min(holdsFor, lifetime)
		}

		for age, reads := time.Duration(0), 0; age < lifetime; reads++ {
			want, holdsFor := classifyAt(age)
			if holdsFor <= 0 || reads > 10 {
				t.Fatalf("seed %d: verdict %d holds for %v, want a few that last", seed, reads, holdsFor)
			}

			for later := holdsFor - 1; later > time.Second; later /= 4 {
				if got, _ := classifyAt(age + later); !reflect.DeepEqual(got, want) {
					t.Fatalf("seed %d: verdict at %v = %+v, want that at %v, %+v", seed, age+later, got, age, want)
				}
			}
			age += holdsFor
		}
	}
}
