package diagnose

import (
	"slices"

	"github.com/interlok-ha/interlok-ha/admin"
)

// This file finds the problems that explain an outage, so that a screen can show them before their consequences.

// possibleCauses lists the problems that can explain the present outage, each identified as by [KeyOf]. Each problem is
// listed before the problems that it causes. The status suggests remedies for each problem, and a problem belongs in
// this list only if the first of its remedies ends the outage.
func (f *Facts) possibleCauses() []admin.Finding {
	key := func(code, of string) admin.Finding { return admin.Finding{Code: code, Of: of} }
	switch {
	case f.isTakingOver():
		return []admin.Finding{key(admin.ProblemNoMaster, "")}
	case f.isMaster():
		causes := []admin.Finding{
			key(admin.ProblemFence, ""), key(admin.ProblemFence, "slow"), key(admin.ProblemInterface, "address"),
		}
		for _, p := range f.UnitProblems {
			causes = append(causes, key(admin.ProblemUnit, p.Text))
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
		// Two problems can have the same result of KeyOf. A problem in f.Lasting is called transient: it is reported
		// only after it has lasted a while, and describes only a symptom. Any other problem is called certain, and
		// names the reason. So list the certain problems first.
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
