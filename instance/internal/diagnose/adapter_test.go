package diagnose

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestDisconnectedAdapterIsAdvisedToMove(t *testing.T) {
	for reason, want := range map[string]bool{
		"the channel orders has not started":                                      false,
		"the channel orders has not started; interlok.ha.outage does so after 5m": true,
	} {
		f := well()
		asMaster(f)
		f.Work = &admin.Workload{
			State:    "starting",
			Declared: &admin.Declaration{State: admin.DeclaredStarting, Reason: reason},
		}
		if !watch(f, time.Hour) {
			t.Fatalf("%s: the problems are %v, want service-down", reason, f.Problems())
		}

		problems := f.Problems()
		remedies := fmt.Sprint(problems[slices.IndexFunc(problems, isServiceDown)].Remedies)
		if got := strings.Contains(remedies, "interlok-ha switchover"); got != want {
			t.Errorf("%s: a switchover is advised: %v, want %v: %s", reason, got, want, remedies)
		}
	}
}

func withUnrecognisedMessages(f *Facts) {
	asMaster(f)
	declaring(admin.DeclaredStarted, "interlok.ha.id names no metadata of a message in orders@web")(f)
	f.Work.State = "running"
}

func TestUnrecognisedMessagesAreAdvice(t *testing.T) {
	checkStatements(t, []statement{{
		"delivered again: interlok.ha.id names no metadata of a message in orders@web.",
		when{withUnrecognisedMessages},
		unless{
			func(f *Facts) { f.Work.Declared.State = admin.DeclaredStopping },
			func(f *Facts) { f.Work.Declared = nil },
		},
	}})

	f := factsWith(asMaster, declaring(admin.DeclaredStarted, "the database is open"))
	if advice := f.Status().Advice; hasKey(advice, admin.Finding{Code: adviceUnrecognised}) {
		t.Errorf("advice for another reason = %v, want none about the adapter", advice)
	}
}
