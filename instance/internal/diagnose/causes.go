package diagnose

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// This file finds the problems that explain an outage, so that a screen can show them before their consequences.

// possibleCauses lists the problems that can explain the present outage. Each element has only the fields that identify
// a problem; see [KeyOf]. Each problem is listed before the problems that it causes. Add a problem to this list only if
// the first remedy that the status suggests for it would end the outage.
func (f *Facts) possibleCauses() []admin.Finding {
	key := func(code, of string) admin.Finding { return admin.Finding{Code: code, Of: of} }
	switch {
	case f.isTakingOver():
		return []admin.Finding{key(admin.ProblemNoMaster, "")}
	case f.isMaster():
		causes := []admin.Finding{
			key(admin.ProblemFence, ""), key(admin.ProblemFence, "slow"), key(admin.ProblemInterface, "address"),
		}
		for _, failure := range f.unitFailures() {
			causes = append(causes, key(admin.ProblemUnit, failure))
		}
		return append(causes,
			key(admin.ProblemStandby, "missing"), key(admin.ProblemFlapping, "service"),
			key(admin.ProblemStandby, "command"), key(admin.ProblemStandby, ""), key(admin.ProblemStandby, "health"))
	case f.follows():
		return []admin.Finding{key(admin.ProblemStandby, f.masterName())}
	}

	// A fault in this instance's network or settings makes its peers look dead, and so causes a lost quorum. Such
	// faults are therefore listed before the lost quorum.
	var causes []admin.Finding
	if f.View.NoMajority != "" || f.View.Awaits || f.View.Isolated {
		causes = []admin.Finding{
			key(admin.ProblemInterface, ""), key(admin.ProblemKey, ""), key(admin.ProblemGeneration, ""),
			key(admin.ProblemUnresolved, ""),
		}
	}
	causes = append(causes, key(admin.ProblemQuorumLost, ""))

	// A silent witness database explains an outage only while its vote is needed.
	if f.View.NoMajority != "" {
		causes = append(causes, key(admin.ProblemWitness, ""))
	}
	return append(causes,
		key(admin.ProblemCommit, "lacking"), key(admin.ProblemNoMaster, ""), key(admin.ProblemStandby, "paused"))
}

// causesAmong returns the indices of the problems that explain an outage, the root cause first, and the outage itself
// last. It returns nil while the service works.
func (f *Facts) causesAmong(problems []admin.Finding) (causes []int) {
	if f.whyDown() == "" && !hasKey(problems, admin.Finding{Code: admin.ProblemServiceDown}) {
		return nil
	}

	for _, cause := range append(f.possibleCauses(), admin.Finding{Code: admin.ProblemServiceDown}) {
		// Several problems can match this cause. Those in f.Lasting go into the list transient: they are reported only
		// after they have lasted a while, and describe only a symptom. The others go into the list certain. They name
		// the reason for the outage, so they come first.
		var certain, transient []int
		for i, p := range problems {
			isCause := KeyOf(p) == cause && !slices.Contains(causes, i)
			switch {
			case isCause && slices.Contains(f.Lasting, p):
				transient = append(transient, i)
			case isCause:
				certain = append(certain, i)
			}
		}
		causes = slices.Concat(causes, certain, transient)
	}
	return causes
}
