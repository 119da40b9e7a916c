package flow

import (
	"fmt"
	"time"
)

// sleepTolerance is by how much parallel sleeps may differ.
const sleepTolerance = time.Second

// branches finds calls that another attempt could number differently. The calls of one name are numbered as they
// arrive, and parallel goroutines arrive in another order when completed steps return at once.
type branches struct {
	count int               // calls so far
	first map[string]int    // for each goroutine, the number of its first call
	last  map[string]*entry // for each name, its last call
}

// entry is a call of Step or Sleep.
type entry struct {
	name      string
	sleep     time.Duration
	goroutine string
	number    int
	open      bool // it has no outcome yet
}

func newBranches() branches {
	return branches{first: map[string]int{}, last: map[string]*entry{}}
}

// add records a call, and returns why it must be refused, or "". Once the attempt is suspended the function is
// unwinding, perhaps through deferred steps, so only a sleep of another branch than the root still counts.
func (b *branches) add(e *entry, suspended bool) string {
	if suspended && (e.name != sleepName || e.goroutine == ofWorkflow) {
		return ""
	}
	if e.goroutine == ofStep {
		return e.name + " was called within another step; call it from the workflow"
	}
	b.count++
	if e.number = b.count; b.first[e.goroutine] == 0 {
		b.first[e.goroutine] = e.number
	}
	last := b.last[e.name]
	b.last[e.name] = e
	switch {
	case last == nil || last.goroutine == e.goroutine || !last.open && !b.livedBeside(e.goroutine, last):
		return ""
	case e.name != sleepName:
		return fmt.Sprintf("two steps named %s run at once or in parallel goroutines, so their results could be "+
			"swapped; give each its own name, and start the run anew", e.name)
	case (e.sleep - last.sleep).Abs() > sleepTolerance:
		return fmt.Sprintf("parallel goroutines sleep for %v and %v, and these could be swapped; "+
			"sleep before or after the parallel part, and start the run anew", last.sleep, e.sleep)
	}
	return ""
}

// livedBeside reports whether a goroutine had made a call before the given one. The root waits for the others.
func (b *branches) livedBeside(goroutine string, e *entry) bool {
	return goroutine != ofWorkflow && b.first[goroutine] < e.number
}
