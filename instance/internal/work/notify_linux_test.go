package work

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/internal/service/workload"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// TestNoticesAtTheEnd: who stops at once does not wait for what is told of a role that
// is over, and only the end is told then.
func TestNoticesAtTheEnd(t *testing.T) {
	system.Test(t)
	file, hurry := filepath.Join(t.TempDir(), "told"), make(chan struct{})
	to := NewNotifier(NotifierConfig{
		Settings: &config.Settings{Notify: []string{"sh", "-c", `echo $1 >>"$0"; test $1 = stopped || sleep 60`, file}},
		Environ:  os.Environ(), Now: hurry, Term: alone(&config.Settings{}).Term,
	})
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- to.Run(ctx) }()
	to.next <- notice{role: "master"}
	told := func() string { b, _ := os.ReadFile(file); return string(b) }
	for from := time.Now(); told() != "master\n"; time.Sleep(time.Millisecond) {
		if time.Since(from) > 20*time.Second {
			t.Fatalf("told %q", told())
		}
	}
	to.next <- notice{role: "slave"}
	start := time.Now()
	cancel()
	close(hurry)
	if err := <-ended; err != nil {
		t.Fatal(err)
	}
	if took := time.Since(start); took >= workload.NotifyTimeout {
		t.Errorf("it took %v", took)
	}
	if told() != "master\nstopped\n" {
		t.Errorf("told %q", told())
	}
}

func TestImmediateShutdownKillsALastNotificationThatHangs(t *testing.T) {
	now := make(chan struct{})
	close(now)
	cfg := alone(&config.Settings{Notify: []string{"sh", "-c", "sleep 60"}})
	n := NewNotifier(NotifierConfig{Settings: cfg.Settings, Environ: os.Environ(), Term: cfg.Term, Now: now})

	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := n.Run(ctx); err != nil {
		t.Fatal(err)
	}
	if got := n.Failure(); !strings.Contains(got, context.Canceled.Error()) {
		t.Errorf("the notification has ended with %q, want it cancelled before its time limit", got)
	}
}

// A notification gets the variables of the last term of its instance, also after that term has ended.
func TestNotificationEnvironment(t *testing.T) {
	system.Test(t)
	file := filepath.Join(t.TempDir(), "told")
	script := `echo $1 $INTERLOK_HA_INSTANCE $INTERLOK_HA_TOKEN $INTERLOK_HA_EPOCH >>"$0"`
	cfg := alone(&config.Settings{Name: "a", Notify: []string{"/bin/sh", "-c", script, file}})
	n := NewNotifier(NotifierConfig{Settings: cfg.Settings, Token: token, Term: cfg.Term})
	for _, state := range []heartbeat.State{heartbeat.StateSlave, heartbeat.StateMaster, heartbeat.StateSlave} {
		n.Observe(election.Event{Type: election.EventState, State: state, Epoch: 7})
		n.run(<-n.next, 0)
	}
	term := " a " + token(7) + " 00000000000000000007\n"
	if got, _ := os.ReadFile(file); string(got) != "slave a\nmaster"+term+"slave"+term {
		t.Errorf("the notifications got %q", got)
	}
}
