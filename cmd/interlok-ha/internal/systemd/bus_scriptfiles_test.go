package systemd

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestFileThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var opened atomic.Int32
		back := make(chan struct{})
		r := timedReader{timeout: time.Second, open: func(string) []byte {
			opened.Add(1)
			<-back
			return []byte("text")
		}}
		first, second := r.read("a"), r.read("a")
		if first != nil || second != nil || opened.Load() != 1 {
			t.Errorf("a file that hangs was read, or opened %d times", opened.Load())
		}
		close(back)
		synctest.Wait()
		if got := string(r.read("a")); got != "text" {
			t.Errorf("the file that is back has %q", got)
		}
	})
}
