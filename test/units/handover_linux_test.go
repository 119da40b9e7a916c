package units

import (
	"fmt"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/machine"
)

// busyShop is a service that keeps delivering orders and starting runs. It adds a line to a file in /run/shop for each
// order, step and refusal. While the file hold exists, a step waits until an order is refused.
const busyShop = `package main

import (
	"context"
	"log"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func note(name string) (int, error) {
	f, err := os.OpenFile("/run/shop/"+name, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	return f.WriteString("\n")
}

func exists(name string) bool {
	_, err := os.Stat("/run/shop/" + name)
	return err == nil
}

var shipping = flow.Define("shipping", func(ctx context.Context, _ int) (int, error) {
	return flow.Step(ctx, "ship", func(ctx context.Context) (int, error) {
		if !exists("hold") {
			return note("steps")
		}
		note("holding")
		for !exists("refusals") {
			time.Sleep(10 * time.Millisecond)
		}
		return note("released")
	})
})

func charge(ctx context.Context) error {
	_, err := profiler.Effect(ctx, "charge", "", func(context.Context, string) (int, error) { return note("orders") })
	return err
}

func repeat(do func(id string)) {
	for now := range time.Tick(100 * time.Millisecond) {
		do(now.Format(time.RFC3339Nano))
	}
}

func main() {
	ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	p, err := profiler.Connect(ctx)
	if err != nil {
		log.Fatal(err)
	}

	go repeat(func(id string) {
		if p.Workflow("orders").Deliver(ctx, id, charge) != nil {
			note("refusals")
		}
	})
	go repeat(func(id string) {
		if shipping.Start(ctx, id, 0) == nil {
			shipping.Wait(ctx, id)
		}
	})
	log.Print(flow.Run(ctx, shipping))
}
`

// shopWithBackup is a machine that runs busyShop, and has a timer whose job never ends by itself.
type shopWithBackup struct {
	*cluster
	m *machine.Machine
}

func newShopWithBackup(t *testing.T, jobTimeout string) shopWithBackup {
	c, m := alone(t, "failover.workload.unit=shop;backup.timer", "failover.workload.stop.timeout=5s",
		"failover.workload.job.timeout="+jobTimeout)
	m.Write("/usr/local/bin/shop", buildProgram(t, busyShop))
	m.Write(unitFolder+"shop.service",
		"[Service]\nExecStart=/bin/sh -ac '. $$CREDENTIALS_DIRECTORY/interlok-ha; exec /usr/local/bin/shop'\n")
	m.Write(unitFolder+"backup.timer", "[Timer]\nOnCalendar=2199-01-01\n")
	m.Write(unitFolder+"backup.service", "[Service]\nType=oneshot\nExecStart=/bin/sleep 1000\n")
	m.Do("sh", "-ec", "chmod 755 /usr/local/bin/shop; mkdir /run/shop; "+
		"interlok-ha unit setup shop backup.timer; systemctl start interlok-ha")
	return shopWithBackup{c, m}
}

// awaitWorking waits for so many further orders and steps, and checks that no order is refused meanwhile.
func (s shopWithBackup) awaitWorking(count int) {
	s.t.Helper()
	s.m.Do("sh", "-ec", "cd /run/shop; : >orders; : >steps")
	s.until(s.m, fmt.Sprintf("cd /run/shop; test $(wc -l <orders) -ge %d; test $(wc -l <steps) -ge %[1]d", count))
	if _, err := s.m.Run("test", "!", "-e", "/run/shop/refusals"); err != nil {
		s.t.Error("an order was refused, want none")
	}
}

// stopDuringBackup starts the backup, runs a command that stops the service, and waits until that stop awaits the job.
func (s shopWithBackup) stopDuringBackup(command string) {
	s.t.Helper()
	s.awaitWork(s.m, "running")
	s.m.Do("sh", "-ec", "rm -f /run/shop/*")
	s.until(s.m, "test -s /run/shop/orders")

	s.m.Do("sh", "-ec", "rm -f /run/shop/*; systemctl start --no-block backup")
	s.until(s.m, "grep running /var/lib/interlok-ha/*/*/jobs")
	s.m.Do("sh", "-c", command+" >/dev/null 2>&1 &")
	s.until(s.m, "interlok-ha status -o json | grep 'stop backup.service'")
}

func (s shopWithBackup) wantBackupCutOff(want bool) {
	s.t.Helper()
	if got := hasProblem(s.m, admin.ProblemUnit, "cut off"); got != want {
		s.t.Errorf("the report that the backup was cut off is %v, want %v", got, want)
	}
}

// The scenes share one machine, and each begins with the service that the one before has restarted.
func TestServiceWorksWhileAStopAwaitsAJob(t *testing.T) {
	s := newShopWithBackup(t, "1h")

	// The wait outlasts the stop timeout, because 60 orders take 6 s. A step still gets its time afterwards.
	s.stopDuringBackup("interlok-ha drain --force")
	s.awaitWorking(60)
	s.m.Do("touch", "/run/shop/hold")
	s.until(s.m, "test -e /run/shop/holding")
	s.m.Do("systemctl", "stop", "backup")
	s.awaitWork(s.m, "stopped")
	s.m.Do("sh", "-ec", "test -e /run/shop/released; rm /run/shop/hold; interlok-ha resume")
	s.wantBackupCutOff(false)

	// A stop of the instance's unit waits in the same way.
	s.stopDuringBackup("systemctl stop interlok-ha")
	s.awaitWorking(5)
	s.m.Do("systemctl", "stop", "backup")
	s.until(s.m, "test $(systemctl is-active interlok-ha) = inactive")
	s.m.Do("systemctl", "start", "interlok-ha")

	// A crash of the instance ends the service and the job at once, and the next term refuses nothing.
	s.stopDuringBackup("systemctl stop interlok-ha")
	s.wantBackupCutOff(false)
	s.awaitWorking(5)
	signal(syscall.SIGKILL, ours(s.m, node)...)
	s.until(s.m, "! pgrep -x shop && ! pgrep -x sleep")
	s.m.Do("sh", "-ec", "rm -f /run/shop/*; systemctl restart interlok-ha")
	s.awaitWork(s.m, "running")
	s.awaitWorking(5)
	s.wantBackupCutOff(true)
}

func TestServiceWorksUntilTheTimeoutOfAJobThatNeverEnds(t *testing.T) {
	if !lab.Full() {
		t.Skip("needs -full")
	}
	s := newShopWithBackup(t, "15s")

	s.stopDuringBackup("interlok-ha drain --force")
	s.awaitWorking(5)
	s.awaitWork(s.m, "stopped")
	s.wantBackupCutOff(true)
}

// The job delivers from a scope outside its unit, as it would from a container, or after `su -`.
func TestJobThatDeliversFromOutsideItsUnitIsRefused(t *testing.T) {
	if !lab.Full() {
		t.Skip("needs -full")
	}
	s := newShopWithBackup(t, "1h")
	s.m.Write("/usr/local/bin/invoices", buildProgram(t, deliversUntilRefused))
	s.m.Write(unitFolder+"backup.service", "[Service]\nType=oneshot\n"+
		"ExecStart=/bin/sh -c 'systemd-run --scope --slice=system invoices; touch /run/refused; sleep 1000'\n")
	s.m.Do("sh", "-ec", "chmod 755 /usr/local/bin/invoices; systemctl daemon-reload")

	s.stopDuringBackup("(until test -e /run/sent; do sleep 0.1; done; interlok-ha drain --force)")
	s.until(s.m, "test -e /run/refused")
	s.awaitWorking(5)
}
