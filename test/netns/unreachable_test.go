//go:build linux

package netns

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/test/apitest"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// The slaves receive the master's last record, but their acknowledgements are lost, and they cannot connect again.
func TestUnreachableMasterHandsOver(t *testing.T) {
	t.Parallel()
	w, c := newNetwork(t, 3), lab.New(t, committing(2)...)
	for i := 1; i <= 3; i++ {
		w.start(c, i)
	}
	master := inSync(c)

	orders := 0
	mayPublish := func(i *lab.Instance) bool {
		orders++
		id := fmt.Sprint("o-", orders)
		_, err := apitest.Report(t.Context(), adminclient.New(c.Socket(i.Name)), time.Second,
			admin.Step{ID: id, Kind: admin.StepWorkflow, Step: "orders", Phase: admin.StepStarted, Once: new(false)},
			admin.Step{ID: id, Kind: admin.StepProducer, Step: "publish", Phase: admin.StepStarted, Fence: true})
		return err == nil
	}
	lab.Wait(t, "the master may publish", soon, func() bool { return mayPublish(master) })

	w.firewall(number(master), "ip daddr "+w.addr(number(master))+" tcp dport 2711 drop")
	lab.Wait(t, "only a successor may publish", 6*soon, func() bool {
		return !mayPublish(master) && slices.ContainsFunc(c.Others(master), mayPublish)
	})

	history, err := adminclient.New(c.Socket(master.Name)).History(t.Context())
	handedOver := func(term admin.Term) bool { return term.Instance == master.Name && term.Cause == "cache" }
	if err != nil || !slices.ContainsFunc(history.Terms, handedOver) {
		t.Errorf("the history is %+v, %v; want a term of %s with the cause cache", history.Terms, err, master.Name)
	}
	c.NoOverlap()
}
