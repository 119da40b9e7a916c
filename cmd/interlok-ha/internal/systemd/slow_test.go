package systemd

import (
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/units"
)

func TestSlowOrderStaysAsAdvice(t *testing.T) {
	d := new(Driver)
	d.advice.Store(new([]units.Advice))
	if d.noteOrder(time.Now(), time.Second); len(d.Advice()) > 0 {
		t.Errorf("an order of one second gives %v", d.Advice())
	}
	d.noteOrder(time.Now(), 15100*time.Millisecond)
	d.noteOrder(time.Now(), time.Millisecond)
	got := d.Advice()
	if len(got) != 1 || got[0].Kind != units.SystemdSlow || !strings.Contains(got[0].Text, "for 15s") {
		t.Errorf("got %v, want advice about the order of 15 s", got)
	}
}
