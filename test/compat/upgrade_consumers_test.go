//go:build linux

package compat

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// Each change of the adapter happens after a crash and after a planned stop. The instance is today's, which serves
// both libraries.
func TestConsumersTakeOverAcrossReleases(t *testing.T) {
	system.Test(t)
	if !lab.Full() {
		t.Skip("takes long to build its brokers, so it needs -full")
	}

	root := must(filepath.Abs("../.."))
	brokers := userProgram{name: "brokers", modules: []string{"test/adapters"}}.build(t, root, "")
	for _, adapter := range []string{"franz", "natshook"} {
		t.Run(adapter, func(t *testing.T) {
			p := userProgram{name: adapter, modules: []string{"profiler/" + adapter}}
			today := p.build(t, root, "")
			released := p.build(t, releasedSource(t), "")
			command := append([]string{today}, startBrokers(t, brokers)...)
			play(t, lab.Binary(), command, func(r *trial) { takeTurns(r, today, released) })
		})
	}
}

func takeTurns(r *trial, today, released string) {
	const orders = 25 // a turn then lasts for at least one commit
	program := &r.command[slices.Index(r.command, today)]
	for _, signal := range []syscall.Signal{syscall.SIGKILL, syscall.SIGTERM} {
		for _, *program = range []string{released, today} {
			r.await("order", r.count("order")+orders)
			r.restart(signal)
		}
	}
	for n := range r.count("order") + orders {
		r.await(fmt.Sprintf(`order "%d"`, n), 1)
	}
	if r.count(`order "aborted`)+r.count(`order "\x00`) > 0 {
		r.t.Errorf("an aborted record or a marker was handled: %q", r.printed())
	}
}

// startBrokers returns the addresses of Kafka and NATS.
func startBrokers(t *testing.T, program string) []string {
	cmd := exec.CommandContext(t.Context(), program, t.TempDir())
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	out := must(cmd.StdoutPipe())
	check(cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	var kafka, nats string
	must(fmt.Fscan(out, &kafka, &nats))
	return []string{kafka, nats}
}
