package watch

import (
	"bytes"
	"strings"
	"testing"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// A problem is logged when it begins and when it ends, whatever its text says
// meanwhile.
func TestProblemsAreTold(t *testing.T) {
	var log bytes.Buffer
	logged := map[admin.Finding]string{}
	a, b := admin.Finding{Code: admin.ProblemKey, Text: "at x"}, admin.Finding{Code: admin.ProblemKey, Text: "at y"}
	c := admin.Finding{Code: admin.ProblemMulticast, Text: "silent"}
	for _, step := range []struct {
		now  []admin.Finding
		want string // level, code and text of each line
	}{
		{nil, ""},
		{[]admin.Finding{a, b}, "warn key at x"},
		{[]admin.Finding{b, c}, "warn multicast silent"},
		{[]admin.Finding{c}, "info key No longer: at x"},
		{nil, "info multicast No longer: silent"},
		{[]admin.Finding{a}, "warn key at x"},
	} {
		log.Reset()
		logProblems(zerolog.New(&log), step.now, false, logged)
		plain := strings.NewReplacer(`{"level":"`, "", `","problem":"`, " ", `","message":"`, " ", `"}`, "", "\n", "")
		got := plain.Replace(log.String())
		if got != step.want {
			t.Errorf("%v: logged %q, want %q", step.now, got, step.want)
		}
	}
}

func TestForcedMasterIsLoggedAlthoughTheQuorumWasLostBefore(t *testing.T) {
	var log bytes.Buffer
	logged := map[admin.Finding]string{}
	lost := []admin.Finding{{Code: admin.ProblemQuorumLost, Text: "too few votes"}}
	forced := []admin.Finding{{Code: admin.ProblemQuorumLost, Text: "master by force"}}

	logProblems(zerolog.New(&log), lost, false, logged)
	for range 2 {
		logProblems(zerolog.New(&log), forced, true, logged)
	}
	got := log.String()
	if strings.Count(got, "master by force") != 1 || !strings.Contains(got, "No longer: too few votes") {
		t.Errorf("the log is %s", got)
	}
}
