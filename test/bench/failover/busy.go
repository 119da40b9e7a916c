//go:build linux

package main

import (
	"context"
	"fmt"
	"os/exec"
	"runtime"
	"syscall"
)

// occupyCores starts an endless loop for each core. The loops end with ctx, or with this process.
func occupyCores(ctx context.Context) error {
	for range runtime.NumCPU() {
		loop := exec.CommandContext(ctx, "sh", "-c", "while :; do :; done")
		loop.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		if err := loop.Start(); err != nil {
			return fmt.Errorf("start a busy loop: %w", err)
		}
	}
	return nil
}
