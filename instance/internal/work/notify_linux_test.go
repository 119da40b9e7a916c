package work

import (
	"context"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/test/system"
	"github.com/interlok-ha/interlok-ha/workload"
)

// TestNoticesAtTheEnd: who stops at once does not wait for what is told of a role that
// is over, and only the end is told then.
func TestNoticesAtTheEnd(t *testing.T) {
	system.Test(t)
	file, hurry := filepath.Join(t.TempDir(), "told"), make(chan struct{})
	to := NewNotifier(NotifierConfig{
		Settings: &config.Settings{Notify: []string{"sh", "-c", `echo $1 >>"$0"; test $1 = stopped || sleep 60`, file}},
		Environ:  os.Environ(), Now: hurry,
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
