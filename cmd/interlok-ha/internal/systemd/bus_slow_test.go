package systemd

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/service/units"
)

func TestSlowRequestStaysAsAdvice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d, began := new(Driver), time.Now()
		d.advice.Store(new([]units.Advice))
		request := func(takes time.Duration) {
			d.requests.begin()
			defer d.requests.end()
			if time.Sleep(takes); d.Waited() != time.Since(began) {
				t.Errorf("the driver has waited for %v, want %v", d.Waited(), time.Since(began))
			}
		}
		if request(time.Second); len(d.Advice()) > 0 {
			t.Errorf("a request of one second gives %v", d.Advice())
		}
		request(15100 * time.Millisecond)
		request(time.Millisecond)
		got := d.Advice()
		if len(got) != 1 || got[0].Kind != units.SystemdSlow || !strings.Contains(got[0].Fact, "for 15s") {
			t.Errorf("got %v, want advice about the request of 15 s", got)
		}
	})
}
