package diagnose

import (
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/admin"
	examples "github.com/interlok-ha/interlok-ha/test/findings"
)

func TestAnOutageRefersToOtherProblemsOnlyIfThereAreAny(t *testing.T) {
	refersToOthers := func(outage admin.Finding) bool {
		return strings.Contains(string(outage.Remedies), "Fix the other problems")
	}

	f := well()
	alone(f)
	watch(f, 2*lease)
	if got := f.Problems(); len(got) != 1 || refersToOthers(got[0]) {
		t.Errorf("the problems are %v, want only the outage, with a remedy of its own", got)
	}

	f.View.NoMajority = tooFew
	if got := f.Problems(); len(got) != 2 || !refersToOthers(got[0]) {
		t.Errorf("the problems are %v, want an outage that refers to the missing votes", got)
	}
}

func TestEachCommandOfASecondClusterNamesIt(t *testing.T) {
	for _, change := range furtherExamples {
		examples.CheckAimed(t, findingsOfSecondCluster(change))
	}
	for _, c := range problemCases {
		examples.CheckAimed(t, findingsOfSecondCluster(c.base, c.change))
	}
}

// findingsOfSecondCluster returns the problems and the advice of a machine's second cluster after some changes.
func findingsOfSecondCluster(changes ...func(*Facts)) []admin.Finding {
	f := well()
	f.Target = examples.SecondCluster
	for _, change := range changes {
		if change != nil {
			change(f)
		}
	}

	f.Now = f.Now.Add(versionGraceTime)
	f.Lasting = f.find(f.Protocol.Checks.transient)
	status := f.Status()
	return append(status.Problems, status.Advice...)
}
