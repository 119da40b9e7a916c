package life

import (
	"fmt"
	"sync/atomic"
	"testing"
)

// tally counts the steps that were played to their end.
type tally struct {
	played  atomic.Int64
	stalled atomic.Int64 // this machine stalled in them
	excused atomic.Int64 // they broke a promise that does not hold in a stall
}

func (c *tally) add(stalled, excused bool) {
	c.played.Add(1)
	if stalled {
		c.stalled.Add(1)
	}
	if excused {
		c.excused.Add(1)
	}
}

func (c *tally) String() string {
	return fmt.Sprintf("%d of %d steps were judged, and stalls excused %d; this machine stalled in %d",
		c.played.Load()-c.excused.Load(), c.played.Load(), c.excused.Load(), c.stalled.Load())
}

func (c *tally) merge(other *tally) {
	c.played.Add(other.played.Load())
	c.stalled.Add(other.stalled.Load())
	c.excused.Add(other.excused.Load())
}

func (c *tally) excusesAll() bool { return c.played.Load() > 0 && c.excused.Load() == c.played.Load() }

// excusesTooMany permits a tenth of the steps of drawn lives, and half of any others. Those are few, and one stall
// falls into a step of each life that is running.
func (c *tally) excusesTooMany(drawn bool) bool {
	if drawn {
		return 10*c.excused.Load() > c.played.Load()
	}
	return 2*c.excused.Load() > c.played.Load()
}

// failUnless reports a violation, or counts the step as not judged if a stall explains it.
func (l *life) failUnless(stalled bool, check, format string, args ...any) {
	if !stalled {
		l.fail(check, format, args...)
	}
	if !l.excused {
		l.t.Logf("a stall excuses %s: %s", check, fmt.Sprintf(format, args...))
	}
	l.excused = true
}

func TestHowManyStepsStallsMayExcuse(t *testing.T) {
	type verdicts struct{ drawnIsRed, fixedIsRed, isUnjudged bool }
	for excused, want := range map[int]verdicts{
		1:  {},
		2:  {true, false, false},
		5:  {true, false, false},
		6:  {true, true, false},
		9:  {true, true, false},
		10: {true, true, true},
	} {
		var life, series tally
		for i := range 10 {
			life.add(true, i < excused)
		}
		series.merge(&life)
		got := verdicts{series.excusesTooMany(true), series.excusesTooMany(false), life.excusesAll()}
		if got != want {
			t.Errorf("%v: %+v, want %+v", &series, got, want)
		}
	}
}
