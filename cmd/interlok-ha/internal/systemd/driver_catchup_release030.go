package systemd

import (
	"context"
	"os"
	"slices"
	"strings"
)

// The drop-ins of 0.3.0 and earlier lack the condition by which systemd skips a job. Until `unit setup` has run again,
// the gate makes such a start fail instead, before its first command.

// maxCredential is CREDENTIAL_SIZE_MAX in systemd. A starting service reads a credential from the instance's gate
// socket, and a longer answer is the only way to fail that one start.
const maxCredential = 1 << 20

// Refusal returns what the gate has to answer to a job that is to be skipped, or nil for any other client. The address
// of a client is RANDOM/unit/UNIT/CREDENTIAL; see LoadCredential= in systemd.exec(5).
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

// keepSkippable drops the helper units that cannot be skipped, because their failure would end the term. It reports
// whether the start of the job itself can be skipped, or made to fail by [Refusal].
func (t *task) keepSkippable(slice string) bool {
	t.helpers = slices.DeleteFunc(slices.Clone(t.helpers), func(m Member) bool { return !m.isSkippable(slice) })
	return t.job.is(".service") || t.job.isSkippable(slice)
}

// forgetRefusal clears the failure that a Refusal may have left.
func (d *Driver) forgetRefusal(ctx context.Context, job Member) {
	if !job.isSkippable(d.plan.Slice) {
		_ = d.bus.callManager(ctx, "ResetFailedUnit", job.Name) // fails for a unit that systemd has unloaded
	}
}

// Outdated returns the jobs of timers that an earlier release has prepared, or that have a new helper.
func (p *Plan) Outdated() (jobs []Member) {
	for _, t := range p.tasks {
		lacks := slices.ContainsFunc(t.units(), func(m Member) bool { return !m.isSkippable(p.Slice) })
		if lacks && t.job.isPreparedFor(p.Slice) {
			jobs = append(jobs, t.job)
		}
	}
	return jobs
}
