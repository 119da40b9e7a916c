package units

import (
	"fmt"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// deliversUntilRefused is a job that ends with the exit code 0 after its first error.
const deliversUntilRefused = `package main

import (
	"context"
	"os"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func main() {
	ctx := context.Background()
	send := func(context.Context) error { return os.WriteFile("/run/sent", nil, 0o600) }

	p, err := profiler.Connect(ctx)
	for ticks := time.Tick(100 * time.Millisecond); err == nil; {
		err = p.Workflow("invoices").Deliver(ctx, (<-ticks).Format(time.RFC3339Nano), send)
	}
}
`

// The job backup runs during the refusal too, but delivers nothing, and finishes.
func TestJobWithARefusedDeliveryGetsAdvice(t *testing.T) {
	if !lab.Full() {
		t.Skip("needs -full")
	}
	c, m := alone(t, "failover.workload.unit=web;invoices.timer;backup.timer")
	m.Write("/usr/local/bin/invoices", buildProgram(t, deliversUntilRefused))
	for name, script := range map[string]string{
		"invoices": "/usr/local/bin/invoices; touch /run/refused",
		"backup":   "touch /run/backup; until test -e /run/refused; do sleep 0.1; done",
	} {
		m.Write(unitFolder+name+".timer", "[Timer]\nOnActiveSec=1\nAccuracySec=1ms\n")
		m.Write(unitFolder+name+".service", "[Service]\nType=oneshot\nExecStart=/bin/sh -c '"+script+"'\n")
	}
	m.Do("chmod", "755", "/usr/local/bin/invoices")
	m.Do("sh", "-ec", "interlok-ha unit setup web invoices.timer backup.timer; systemctl start interlok-ha")
	c.until(m, "test -e /run/sent; test -e /run/backup")

	m.Do("sh", "-ec", "systemctl restart interlok-ha; test -e /run/refused")
	c.awaitWork(m, "running")

	if problems := fmt.Sprint(statusOf(m).Problems); strings.Contains(problems, "invoices.service") {
		t.Errorf("the problems are %s, want none about the job", problems)
	}
	got := adviceOf(m, admin.AdviceJobSkipped)
	if !strings.Contains(got, "systemctl start invoices.service") || strings.Contains(got, "backup.service") {
		t.Errorf("the advice is %q, want it only about invoices.service", got)
	}

	m.Do("interlok-ha", "acknowledge")
	if got := adviceOf(m, admin.AdviceJobSkipped); got != "" {
		t.Errorf("the advice after acknowledge is %q, want none", got)
	}
}
