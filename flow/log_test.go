package flow_test

import (
	"context"
	"errors"
	"log"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/flow/flowtest"
)

func TestErrorsAreLoggedOnce(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged) // the default handler of slog writes there
	tries := 0
	_, _ = flowtest.Run(t, flow.Define("w", func(ctx context.Context, _ int) (int, error) {
		return flow.Step(ctx, "pay", func(context.Context) (int, error) {
			if tries++; tries == 1 {
				panic("oops")
			}
			return 0, flow.Permanent(errors.New("declined"))
		})
	}), 0)
	for _, want := range []string{
		`WARN flow: a step has failed workflow=w id=test step=pay#1 permanent=false error="panic: oops\ngoroutine`,
		"step=pay#1 permanent=true error=declined",
		"ERROR flow: a workflow has failed workflow=w id=test",
	} {
		if strings.Count(logged.String(), want) != 1 {
			t.Errorf("want %q once in %s", want, &logged)
		}
	}
}
