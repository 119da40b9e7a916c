package web

import (
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

func TestStatusShowsRunsThatWaitForAHungStep(t *testing.T) {
	if !lab.Full() {
		t.Skip("the advice comes after a minute; pass -full")
	}
	s := newSite(t, "hung.py")
	defer s.instance.KillHard() // a planned stop would wait for the step
	s.instance.WaitStatus("the advice runs-wait", 3*patience, func(s admin.Status) bool {
		return slices.ContainsFunc(s.Advice, func(f admin.Finding) bool { return f.Code == "runs-wait" })
	})
	out := s.cluster.Do("status", "--exit-code", "--instance", "a")
	if !strings.Contains(out, "runs of the workflow polls wait for a slot") {
		t.Errorf("status prints:\n%s", out)
	}
}
