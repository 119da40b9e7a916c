package notices

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/call"
)

func TestEachNameOfAnEffectKeepsItsMistake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b Board
		fail := func(effect string) {
			mustNote(t, b.Open(), &call.Mistake{Kind: call.FailedEffect, Workflow: "orders", Effect: effect})
		}
		wantEffects := func(want ...string) {
			t.Helper()
			var got []string
			for _, m := range b.Mistakes() {
				got = append(got, m.Effect)
			}
			if !slices.Equal(got, want) {
				t.Errorf("the mistakes concern %q, want %q", got, want)
			}
		}

		fail("ship")
		time.Sleep(time.Hour)
		fail("mail")
		fail("mail")
		wantEffects("mail", "ship")

		// Each of these effects has a new name. The first ones fill the list, and each later one replaces only its last
		// element.
		for i := range 100 {
			fail(fmt.Sprint("x", i))
		}
		wantEffects("mail", "ship", "x0", "x1", "x2", "x3", "x4", "x5", "x6", "x99")

		time.Sleep(23 * time.Hour)
		fail("post")
		wantEffects("mail", "post", "x0", "x1", "x2", "x3", "x4", "x5", "x6", "x99")

		time.Sleep(24 * time.Hour)
		wantEffects()
	})
}
