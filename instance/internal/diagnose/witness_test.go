package diagnose

import (
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/instance/internal/dbwitness"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

func TestForgottenWritesAreAdviceForADay(t *testing.T) {
	f := well()
	recently, yesterday := f.Now.Add(-time.Hour), f.Now.Add(-25*time.Hour)
	for at, want := range map[time.Time]bool{{}: false, recently: true, yesterday: false} {
		witnessOf(f).ForgotAt = at
		if got := hasKey(f.Status().Advice, admin.Finding{Code: admin.AdviceWitnessForgot}); got != want {
			t.Errorf("forgotten at %v: advice %v, want %v", at, got, want)
		}
	}
}

func TestFrequentWritesAreAdvice(t *testing.T) {
	f := well()
	for rate, want := range map[float64]bool{0: false, 4.7: true} {
		witnessOf(f).Writes = rate
		if got := hasKey(f.Status().Advice, admin.Finding{Code: dbwitness.AdviceWrites}); got != want {
			t.Errorf("at %v writes a second: advice %v, want %v", rate, got, want)
		}
	}
}

// witnessOf returns the facts about the witness database, and adds them to f if it has none.
func witnessOf(f *Facts) *dbwitness.Facts {
	if f.Witness == nil {
		f.Witness = &dbwitness.Facts{Settings: f.Settings, Install: &f.Install}
	}
	return f.Witness.(*dbwitness.Facts)
}
