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

func (c *tally) excusesTooMany() bool { return 10*c.excused.Load() > c.played.Load() }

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

func TestStallsMayExcuseATenth(t *testing.T) {
	var c tally
	for i := range 10 {
		c.add(true, i == 0)
	}
	if c.excusesTooMany() {
		t.Errorf("red, though %v", &c)
	}
	if c.add(true, true); !c.excusesTooMany() {
		t.Errorf("green, though %v", &c)
	}
}
