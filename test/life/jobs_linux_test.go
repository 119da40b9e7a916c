package life

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
)

// jobPeriod is the time between two due times of the timer that is a part of the service's unit. It divides a minute.
const jobPeriod = 3 * time.Second

// printFiring prints when the timer has last fired, in microseconds. The variable TRIGGER_TIMER_REALTIME_USEC would not
// do, because systemd 252 gives the jobs of several due times the same value.
const printFiring = "busctl get-property org.freedesktop.systemd1 /org/freedesktop/systemd1/unit/invoices_2etimer " +
	"org.freedesktop.systemd1.Timer LastTriggerUSec | cut -c3-"

// installTimer gives the service a timer. Its job notes when the timer has fired, but only once it is the cluster's.
// The random delay lets one due time fire at different moments on different hosts.
func (h *host) installTimer(units string) {
	timer := fmt.Sprintf("[Unit]\nPartOf=%s\n[Timer]\nOnCalendar=*:*:0/%.0f\nAccuracySec=1ms\nRandomizedDelaySec=1s\n",
		firstUnit, jobPeriod.Seconds())
	h.machine.Write(units+"invoices.timer", timer+"[Install]\nWantedBy=timers.target\n")
	h.machine.Write(units+"invoices.service", "[Unit]\nStartLimitIntervalSec=0\n[Service]\nType=oneshot\n"+
		`ExecStart=/bin/sh -c '[ -z "$$CREDENTIALS_DIRECTORY" ] || `+printFiring+` >>/run/jobs'`)
	h.machine.Write(units+firstUnit+".d/invoices.conf", "[Unit]\nWants=invoices.timer\n")
}

// enableTimer starts the timer of a host that is not set up yet, and makes systemd remember it while it is stopped.
func (h *host) enableTimer() { h.shell("systemctl enable --quiet --now --no-reload invoices.timer") }

// job is one start of the timer's job.
type job struct {
	host  *host
	fired time.Time
}

// judgeJobs checks that no due time has two jobs.
func (l *life) judgeJobs() {
	for _, h := range l.hosts {
		if h.machine == nil || h.thread == nil {
			continue
		}
		h.acknowledgeJobs()
		text, _ := os.ReadFile(h.run + "/jobs") // there is none before the first job
		for word := range strings.FieldsSeq(string(text)) {
			j := job{h, time.UnixMicro(must(strconv.ParseInt(word, 10, 64)))}
			if slices.Contains(l.jobs, j) {
				continue
			}
			if l.quorum > 0 {
				l.judgeJob(j)
			}
			l.jobs = append(l.jobs, j)
			l.note("job %d runs on %s", len(l.jobs), h.name)
		}
	}
}

// judgeJob checks a new job. Its due time must have had no job, and must not lie in the term of another host, whose job
// would only by chance have been too late to be counted.
func (l *life) judgeJob(j job) {
	due := j.fired.Truncate(jobPeriod)
	for _, earlier := range l.jobs {
		if earlier.fired.Truncate(jobPeriod).Equal(due) && !l.wasUnguarded(j.host, earlier.host) {
			l.fail("one", "the job of %s ran on %s, and again on %s",
				due.Format(time.TimeOnly), earlier.host.name, j.host.name)
		}
	}
	dueAt := boottime.Now() - time.Since(due)
	for _, r := range l.runs {
		if r.host != j.host && r.from < dueAt && dueAt < r.to && !l.wasUnguarded(j.host, r.host) {
			l.fail("one", "%s ran the job of %s, when %s was master", j.host.name, stamp(dueAt), r.host.name)
		}
	}
}

// wasUnguarded reports whether nothing could stop the units of one of the hosts during the last due time.
func (l *life) wasUnguarded(hosts ...*host) bool {
	return slices.ContainsFunc(hosts, l.isUnguarded) || slices.ContainsFunc(l.unguarded, func(s stretch) bool {
		return slices.Contains(hosts, s.host) && s.to > boottime.Now()-jobPeriod-l.lease
	})
}

// acknowledgeJobs clears the report of a job that a fault has cut off. The report of a loss is left to tidyUp.
func (h *host) acknowledgeJobs() {
	if h.status == nil || slices.ContainsFunc(h.status.Problems, is(admin.ProblemEntriesLost)) {
		return
	}
	isCut := func(p admin.Finding) bool { return p.Code == admin.ProblemUnit && strings.Contains(p.Text, "cut off") }
	if slices.ContainsFunc(h.status.Problems, isCut) {
		ctx, cancel := context.WithTimeout(context.Background(), longStall)
		defer cancel()
		_, _ = h.api().Acknowledge(ctx) // after an error the report stays, and the next call tries again
	}
}
