package systemd

import (
	"context"
	"os"
	"slices"
	"strings"
)

// This file handles the jobs of timers whose drop-ins lack the condition by which systemd skips a job. The condition is
// missing if a service has got its timer after `unit setup`, and in all drop-ins that 0.3.0 and earlier wrote. Until
// `unit setup` has run again, such a start is made to fail instead, before its first command. The instance does that by
// its answer on the gate socket, from which each starting service reads a credential.

// maxCredential is CREDENTIAL_SIZE_MAX in systemd. A starting service reads a credential from the instance's gate
// socket, and a longer answer is the only way to fail that one start.
const maxCredential = 1 << 20

// Refusal returns an answer that makes the start of a service fail, if the service is a job that is to be skipped, and
// otherwise nil. Each starting service connects to the socket gate to read a credential, and systemd rejects one that
// is too long. client is the address of that connection, RANDOM/unit/UNIT/CREDENTIAL; see LoadCredential= in
// systemd.exec(5).
func Refusal(gate, client string) []byte {
	parts := strings.Split(client, "/")
	if len(parts) != 4 {
		return nil
	}
	if _, err := os.Lstat(skipFile(gate, parts[2])); err != nil {
		return nil
	}
	return make([]byte, maxCredential+1)
}

// isSkippable reports whether the unit has the condition by which a file makes systemd skip its start.
func (u *Unit) isSkippable(slice string) bool {
	return slices.Contains(u.NegatedConditions, skipFile(CgroupOf(slice).Gate, u.Name))
}

// keepSkippable removes from t.helpers the units that lack the condition by which systemd skips them. Their starts
// could only be made to fail, and that would end the term. It reports whether the job itself can be kept from running:
// by that condition or, for a service, by the failure that [Refusal] causes.
func (t *task) keepSkippable(slice string) bool {
	t.helpers = slices.DeleteFunc(slices.Clone(t.helpers), func(m Member) bool { return !m.isSkippable(slice) })
	return t.job.is(".service") || t.job.isSkippable(slice)
}

// forgetRefusal resets the failed state of a job whose drop-in does not let systemd skip it. [Refusal] has made the
// starts of such a job fail instead.
func (d *Driver) forgetRefusal(ctx context.Context, job Member) {
	if !job.isSkippable(d.plan.Slice) {
		_ = d.bus.callManager(ctx, "ResetFailedUnit", job.Name) // fails for a unit that systemd has unloaded
	}
}

// Outdated returns the prepared jobs of timers for which `unit setup` has to run again, because the job or a unit that
// it pulls in lacks the condition by which systemd skips it.
func (p *Plan) Outdated() (jobs []Member) {
	for _, t := range p.tasks {
		lacks := slices.ContainsFunc(t.units(), func(m Member) bool { return !m.isSkippable(p.Slice) })
		if lacks && t.job.isPreparedFor(p.Slice) {
			jobs = append(jobs, t.job)
		}
	}
	return jobs
}
