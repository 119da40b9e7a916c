package cli

import (
	"testing"
	"time"
)

func TestAgesMayHaveDays(t *testing.T) {
	for text, hours := range map[string]time.Duration{"7d": 168, "1d12h": 36, "0.5d": 12, "2h": 2, "0": 0, "-1h": -1} {
		if got, err := ParseAge(text); got != hours*time.Hour || err != nil {
			t.Errorf("ParseAge(%q) = %v, %v, want %v", text, got, err, hours*time.Hour)
		}
	}
	for _, text := range []string{"", "d", "7", "1d2", "1d-1h", "-1d", "1h1d", "1d1d", "106752d", "106751d24h",
		"7days"} {
		if got, err := ParseAge(text); err == nil {
			t.Errorf("%q is read as %v", text, got)
		}
	}
}

func FuzzParseAge(f *testing.F) {
	for _, text := range []string{"7d", "1d12h", "-5m", "106751d23h"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := ParseAge(text)
		if want, bad := time.ParseDuration(text); bad == nil && (err != nil || got != want) || bad != nil && got < 0 {
			t.Errorf("ParseAge(%q) = %v, %v, while time.ParseDuration returns %v, %v", text, got, err, want, bad)
		}
	})
}
