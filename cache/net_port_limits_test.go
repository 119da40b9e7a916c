package cache

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestAcceptAtFailsIfTheAddressIsInUse(t *testing.T) {
	a := notRun(t, "")
	if err := a.AcceptAt(t.Context(), a.Addr().Addr()); err == nil {
		t.Error("AcceptAt the cache's own address = nil, want an error")
	}
}

func TestWarningIsLoggedOnceAMinuteForEachSubject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newScriptedCache(t)
		for _, tt := range []struct {
			after   time.Duration
			subject string
			want    bool
		}{
			{0, "accept", true},
			{time.Second, "accept", false},
			{0, "receive", true},
			{warnInterval, "accept", true},
		} {
			time.Sleep(tt.after)
			if got := s.rejectLog.warn(tt.subject).Enabled(); got != tt.want {
				t.Errorf("at %v the warning %q is logged = %v, want %v", s.uptime(), tt.subject, got, tt.want)
			}
		}
	})
}
