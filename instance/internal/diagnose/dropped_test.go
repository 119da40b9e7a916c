package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestAdviceCountsDroppedMessagesAndNamesTheFirst(t *testing.T) {
	f := well()
	if hasKey(f.Status().Advice, admin.Finding{Code: admin.AdviceMessagesDropped}) {
		t.Error("there is advice without a dropped message")
	}
	f.Dropped = []string{"a", "b", "c", "d", "e\n", "f"}
	f.Survey = Survey{} // a snapshot for the status has none
	const want = `the first is "a", of 6 in all`
	if got := fmt.Sprint(f.Status().Advice); !strings.Contains(got, want) {
		t.Errorf("the advice is %s, want %s in it", got, want)
	}
}
