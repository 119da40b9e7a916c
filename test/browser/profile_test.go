//go:build linux

package browser

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/apitest"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

func TestSlaveShowsTheSlowStepOnTopAndNamesAsText(t *testing.T) {
	if !*browser {
		t.Skip("needs -browser, and chromium")
	}
	const (
		workflow = "internationalorderfulfilment"
		markup   = `<img src=x onerror="alert(1)">`
	)
	c := lab.New(t, withAPI(t, "failover.delay=200", "failover.retries=15")...)
	a := c.Run(lab.Run{Name: "a"})
	a.WaitState(admin.StateMaster, soon)
	b := c.Run(lab.Run{Name: "b"})
	b.WaitState(admin.StateSlave, soon)
	end := func(kind, step string, us int64) admin.Step {
		return admin.Step{ID: "o-1", Kind: kind, Step: step, Phase: admin.StepCompleted, TookUs: &us}
	}
	_, err := apitest.Report(t.Context(), adminclient.New(c.Socket("a")), 0,
		admin.Step{ID: "o-1", Kind: admin.StepWorkflow, Step: workflow, Phase: admin.StepStarted, Once: new(false)},
		end(admin.StepService, markup, 600),
		end(admin.StepService, "com.example.shop.warehouse.ReserveStockInTheNearestWarehouseService", 40_000),
		end(admin.StepProducer, "ship", 150_000),
		end(admin.StepWorkflow, workflow, 200_000),
	)
	if err != nil {
		t.Fatal(err)
	}

	p := startChromium(t).openView(url(t, b), "profile")
	p.size(760, "light")
	p.see("profile", "200 ms")
	const bar = "at('profile').rows[1].querySelector('i')"
	for expression, want := range map[string]string{
		"at('profile').rows[1].cells[0].textContent":                                    "ship",
		"Math.round(20 * " + bar + ".offsetWidth / " + bar + ".parentNode.offsetWidth)": "15",
		"at('profile').rows[3].cells[0].textContent":                                    markup,
		"at('profile').rows[3].cells[6].textContent":                                    "600 µs",
		bar + ".offsetLeft":      "0",
		"document.images.length": "0",
		"at('profile').querySelector('span').getClientRects().length": "1", // the name is on one line
		"document.documentElement.scrollWidth <= innerWidth":          "true",
	} {
		if got := p.eval(expression); got != want {
			t.Errorf("%s is %q, want %q", expression, got, want)
		}
	}
	p.fits()
	p.picture("profile")

	p.checkPictures()
	p.checkAxes()
	p.checkLongProfiles()
	if got := p.faults(url(t, b)); len(got) > 0 {
		t.Errorf("the page: %q", got)
	}
}
