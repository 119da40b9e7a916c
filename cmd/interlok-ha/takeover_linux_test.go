package main

import (
	"fmt"
	"os/exec"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/effort"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// The command of an instance is this binary too.
func init() { lab.Command() }

// TestTakeOver has three instances, and kills the master: another one runs the
// command, with a greater token, and never do two commands run at once. How
// long it takes depends on the machine; the time given only ends a test that
// hangs, with a word about what it waited for.
func TestTakeOver(t *testing.T) {
	t.Parallel()
	program, err := exec.LookPath("interlok-ha") // this binary, by testscript.Main
	if err != nil {
		t.Fatal(err)
	}
	lab.Use(program)
	const hangs = 5 * time.Minute
	c := lab.New(t, "failover.delay=500", fmt.Sprint("failover.retries=", effort.Count(3, 10)))
	for _, name := range []string{"a", "b", "c"} {
		c.Start(name, c.Worker()...)
	}
	first := c.Settled(hangs)
	var spans []lab.Span
	ran := func(i *lab.Instance) func() bool {
		return func() bool {
			spans = c.Spans()
			return len(spans) > 0 && spans[len(spans)-1].Name == i.Name
		}
	}
	lab.Wait(t, "the command of "+first.Name, hangs, ran(first))
	first.KillHard()
	second := c.Settled(hangs)
	lab.Wait(t, "the command of "+second.Name, hangs, ran(second))
	c.NoOverlap()
}
