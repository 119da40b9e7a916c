package runs

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestKeyWhoseStartsAreRefusedIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const text = `with the order key "hot" were refused`
		l := newLabWith(t, 16<<20, 1, nil, define("w", nap))
		l.expectAdvice(text, false)

		var err error
		for i := 0; err == nil; i++ {
			err = l.master().Start(t.Context(), keyed(strconv.Itoa(i), "hot"))
		}
		if admin.KindOf(err) != admin.KindFull {
			t.Fatalf("the last start has returned %v, want a refusal", err)
		}

		time.Sleep(refusedFor - time.Second)
		l.expectAdvice(text, true)
		l.expectAdvice("--workflow w --order-key hot", true)
		time.Sleep(2 * time.Second)
		l.expectAdvice(text, false)
	})
}
