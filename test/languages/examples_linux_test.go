package languages

import (
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func example(t *testing.T, name string) string {
	path, err := filepath.Abs("../../examples/deliveries/" + name)
	must(t, err)
	return path
}

// wantOnlyShipmentRepeated checks an order whose master was killed during its shipment.
func wantOnlyShipmentRepeated(t *testing.T, p *partner, order string) {
	t.Helper()
	if got := p.repetitions(order, "charge", "ship"); !slices.Equal(got, []string{"ship"}) {
		t.Errorf("the repeated calls of %s are %q, want only the shipment", order, got)
	}
}

func TestJavaThroughAKill(t *testing.T) {
	system.Test(t)
	t.Parallel()

	// The source is compiled once, and not by each master.
	classes := t.TempDir()
	lab.Do(t, ".", "javac", "-d", classes, example(t, "Orders.java"))

	p := newPartner(t)
	awaitShipment := p.trapCall("ship", "o-17")
	_, master, url := startThree(t, p, "java", "-XX:TieredStopAtLevel=1", "-cp", classes, "Orders")

	first := make(chan string, 1)
	go func() { first <- place(t, url, "o-17", "o-17") }()
	awaitShipment()
	master.KillHard()

	for _, got := range []string{<-first, place(t, url, "o-17", "o-17")} {
		if got != receiptOf("o-17") {
			t.Errorf("the response is %q, want %q", got, receiptOf("o-17"))
		}
	}
	if got := place(t, url, "o-17", "laptop"); !strings.Contains(got, "other content") {
		t.Errorf("the response to another order with the same key is %q, want a refusal", got)
	}
	wantOnlyShipmentRepeated(t, p, "o-17")
}

func TestShellThroughAKill(t *testing.T) {
	system.Test(t)
	t.Parallel()

	p := newPartner(t)
	awaitShipment := p.trapCall("ship", "o-18")

	// The script starts when the cluster is complete, and the command stays when the script has ended.
	gate := filepath.Join(t.TempDir(), "gate")
	const command = `until [ -e "$1" ]; do sleep 0.05; done; bash "$0" o-17 o-18 >"$1.out"; exec sleep 600`
	_, master, _ := startThree(t, p, "sh", "-c", command, example(t, "orders.sh"), gate)
	lab.Do(t, ".", "touch", gate)
	awaitShipment()
	master.KillHard()

	want := "o-17 was done: " + receiptOf("o-17") + "\no-18 is done: " + receiptOf("o-18")
	lab.Wait(t, "the output "+want, patience, func() bool { return strings.TrimSpace(read(t, gate+".out")) == want })
	wantOnlyShipmentRepeated(t, p, "o-18")
}
