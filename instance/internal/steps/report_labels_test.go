package steps

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestNinthLabelOfSeveralReportsIsLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		r := newRig(t, func(_ *rig, cfg *Config, _ *profiler.Config) { cfg.Log = zerolog.New(&log) })

		list := parse("m1 workflow relay started", "m1 workflow relay completed")
		list[0].Labels = map[string]string{}
		for i := range record.MaxLabels {
			list[0].Labels[fmt.Sprint(i)] = ""
		}
		list[1].Labels = map[string]string{"0": "replaced", "ninth": "", "tenth": ""}
		if _, err := r.Report(t.Context(), list); err != nil {
			t.Fatal(err)
		}

		if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "ninth") {
			t.Errorf("the log is %q, want only the ninth label", got)
		}
	})
}
