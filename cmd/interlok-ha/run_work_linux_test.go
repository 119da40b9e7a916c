package main

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"

	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/cgroupfs"
	"github.com/interlok-ha/interlok-ha/cmd/interlok-ha/internal/doctor"
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/host/userdir"
)

func TestCheckOfTheMachineCreatesNoCgroup(t *testing.T) {
	name := "orders-" + rand.Text()
	dir := cgroupfs.Folder(name)
	if cgroupfs.Check() != nil || !userdir.CanCreate(dir) {
		t.Skip("this user cannot create a cgroup")
	}

	s := &config.Settings{Election: config.Election{Candidate: true}}
	s.Workload.Cgroup = name + "/web"
	if got := workRefusals(t.Context(), doctor.Machine{Settings: s}); len(got) > 0 {
		t.Errorf("refusals = %v, want none", got)
	}

	_ = os.Remove(filepath.Join(dir, "web"))
	if os.Remove(dir) == nil {
		t.Errorf("the check has created %s", dir)
	}
}
