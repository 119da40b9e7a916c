package steps

import (
	"strconv"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestNamesBeyondTheLimitShareOneStep(t *testing.T) {
	p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{deafPlugin{}}})
	if err != nil {
		t.Fatal(err)
	}

	names := stepNames{profiler: p}
	for i := range maxStepNames {
		names.step(stepName{kind: admin.StepService, name: strconv.Itoa(i)})
	}

	for name, want := range map[stepName]string{
		{kind: admin.StepService, name: "0"}:        "0",
		{kind: admin.StepService, name: "another"}:  otherSteps,
		{kind: admin.StepProducer, name: "another"}: "another",
	} {
		if got := names.step(name).Name(); got != want {
			t.Errorf("%v has the name %q, want %q", name, got, want)
		}
	}
}
