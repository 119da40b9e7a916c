package mirror

import (
	"fmt"
	"slices"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

func TestReportedReadsOnlyWhatItsAnswerHasRoomFor(t *testing.T) {
	withMaster(t, func(t *testing.T, n *tinyNode) {
		var ids []string
		list := func() {
			a, err := n.session.Call(&call.Reported{Workflow: "files"})
			succeeds(t, err)
			ids = a.Reported
		}
		addFiles := func(from, to int) {
			for i := from; i < to; i++ {
				n.interrupt("files", fmt.Sprintf("%0600d", i))
			}
		}

		addFiles(0, 500) // These fill an answer.
		few := testing.AllocsPerRun(3, list)

		addFiles(500, 2000)
		givenUp := new(*endsFailed)
		givenUp.Counts = true
		n.deliver(call.Begin{Workflow: "files", Message: "given up", Attempts: 1}, givenUp)

		if many := testing.AllocsPerRun(3, list); many > 1.5*few {
			t.Errorf("the call takes %v allocations for 2,000 files, want about the %v for 500", many, few)
		}
		if at := slices.Index(ids, "given up"); at != 0 || len(ids) < 400 {
			t.Errorf("the given-up file is at %d of %d ids, want it first of at least 400", at, len(ids))
		}
	})
}
