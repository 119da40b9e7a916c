package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
)

func TestAdviceCountsDroppedMessagesAndNamesFive(t *testing.T) {
	f := well()
	if hasKey(f.Status().Advice, admin.Finding{Code: admin.AdviceMessagesDropped}) {
		t.Error("there is advice without a dropped message")
	}
	f.Dropped = []string{"a", "b", "c", "d", "e\n", "f"}
	f.Survey = Survey{} // a snapshot for the status has none
	const want = `(6 of them, such as ["a" "b" "c" "d" "e\n"])`
	if got := fmt.Sprint(f.Status().Advice); !strings.Contains(got, want) {
		t.Errorf("the advice is %s, want %s in it", got, want)
	}
}
