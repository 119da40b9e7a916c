package diagnose

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
)

func TestForgottenWritesAreAdviceForADay(t *testing.T) {
	f := well()
	recently, yesterday := f.Now.Add(-time.Hour), f.Now.Add(-25*time.Hour)
	for at, want := range map[time.Time]bool{{}: false, recently: true, yesterday: false} {
		f.WitnessForgot = at
		if got := findings(f.Status().Advice).has(admin.Finding{Code: admin.AdviceWitnessForgot}); got != want {
			t.Errorf("forgotten at %v: advice %v, want %v", at, got, want)
		}
	}
}
