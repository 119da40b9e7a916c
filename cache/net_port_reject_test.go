package cache

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

func TestRejectLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		var c Counters
		l := newRejectLog(zerolog.New(&out), new(sync.Mutex), &c)
		lines := func() int {
			n := strings.Count(out.String(), "\n")
			out.Reset()
			return n
		}
		a := &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1}
		known := []error{
			secure.ErrWrongKey, secure.ErrNeedsKey, secure.ErrHasNoKey,
			errCluster, errMalformed, frame.ErrChecksum, errVersion,
			ErrTooLarge, os.ErrDeadlineExceeded, secure.ErrCrowded, errBusy,
		}
		for range 10 {
			for _, err := range known {
				l.reject(a, fmt.Errorf("from somebody: %w", err))
			}
			l.reject(a, net.ErrClosed) // broke by itself
		}
		// One of each cause: three are about keys, three are malformed.
		if n := lines(); n != 6 {
			t.Errorf("%d lines for one address, want 6", n)
		}
		if want := (Counters{RefusedKey: 30, RefusedCluster: 10, RefusedMalformed: 30, RefusedTooLarge: 10, RefusedSlow: 10, RefusedBusy: 20}); c != want {
			t.Errorf("counted %+v, want %+v", c, want)
		}
		l.reject(&net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 2}, os.ErrDeadlineExceeded)
		if n := lines(); n != 0 {
			t.Errorf("%d lines for another port of the same address", n)
		}
		for i := range 1000 {
			l.reject(&net.TCPAddr{IP: net.IPv4(198, 18, byte(i>>8), byte(i)), Port: 1}, os.ErrDeadlineExceeded)
		}
		if n := lines(); n != maxWarnings-6 {
			t.Errorf("%d lines for 1,000 addresses, want %d", n, maxWarnings-6)
		}
		time.Sleep(warnInterval)
		l.reject(a, os.ErrDeadlineExceeded)
		if n := lines(); n != 1 {
			t.Errorf("%d lines in the next minute, want 1", n)
		}
	})
}
