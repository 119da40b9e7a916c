package admin

import (
	"testing"
	"time"
)

func TestTimeJSON(t *testing.T) {
	at := Time{time.Date(2026, 11, 21, 11, 12, 19, 123_999_000, time.FixedZone("", 3600))}
	b, err := at.MarshalJSON()
	if want := `"2026-11-21T10:12:19.123Z"`; err != nil || string(b) != want {
		t.Errorf("got %s, %v, want %s", b, err, want)
	}
	var back Time
	if err := back.UnmarshalJSON(b); err != nil || back.String() != "2026-11-21T10:12:19.123Z" {
		t.Errorf("back: %v, %v", back, err)
	}
	if err := back.UnmarshalJSON([]byte(`"yesterday"`)); err == nil {
		t.Error("yesterday is no time")
	}
}
