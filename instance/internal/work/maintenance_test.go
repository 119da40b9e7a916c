package work

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
)

// During maintenance a command is started again here, however it has ended.
func TestExitDuringMaintenance(t *testing.T) {
	const restart, resign, goodbye = workload.ActionRestart, workload.ActionResign, workload.ActionGoodbye
	failed := workload.Result{Cause: workload.CauseExited, Code: 1}
	finished := workload.Result{Cause: workload.CauseExited}
	command := []string{"serve"}
	for name, tt := range map[string]struct {
		command         []string
		result          workload.Result
		outside, during workload.Action
	}{
		"a command fails too often":  {command, failed, resign, restart},
		"a command finishes":         {command, finished, goodbye, restart},
		"a function fails too often": {nil, failed, resign, restart},
		"a function finishes":        {nil, finished, goodbye, goodbye},
		"this instance stopped it":   {command, workload.Result{Cause: workload.CauseStopped}, 0, 0},
	} {
		for maintenance, want := range map[bool]workload.Action{false: tt.outside, true: tt.during} {
			sup, err := workload.NewSupervisor(workload.Policy{Restart: workload.RestartOnFailure, Window: time.Minute})
			if err != nil {
				t.Fatal(err)
			}
			cfg := &Config{Settings: &config.Settings{}, Command: tt.command}
			cfg.InMaintenance = func() bool { return maintenance }
			got := newRunner(cfg, sup, nil).decideAfterExit(tt.result)
			if got.Action != want || want == restart && got.After == 0 {
				t.Errorf("%s, maintenance %v: %+v, want %v", name, maintenance, got, want)
			}
		}
	}
}

// A maintenance does not start a command again whose settings forbid that.
func TestNoRestartDuringMaintenance(t *testing.T) {
	sup, err := workload.NewSupervisor(workload.Policy{Restart: workload.RestartNo, Window: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	cfg := &Config{Settings: &config.Settings{}, Command: []string{"serve"}, InMaintenance: func() bool { return true }}
	cfg.Settings.Workload.Restart = config.RestartNo
	got := newRunner(cfg, sup, nil).decideAfterExit(workload.Result{Cause: workload.CauseExited, Code: 3})
	if got.Action != workload.ActionGoodbye || got.Code != 3 {
		t.Errorf("got %+v, want a goodbye with the code 3", got)
	}
}
