//go:build linux

package compat

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// buildingSales guards the files of the program sales, which the tests share.
var buildingSales sync.Mutex

// salesProgram returns the program sales for the named instance. It has the library of that instance's release, because
// a library does not work under an earlier instance.
func (f *fleet) salesProgram(name string) string {
	f.t.Helper()
	buildingSales.Lock()
	defer buildingSales.Unlock()

	instance := f.programs[name]
	program := instance + "-sales"
	if _, err := os.Stat(program); err != nil {
		source := must(filepath.Abs("../.."))
		if instance != lab.Binary() {
			source = releasedSource(f.t)
		}
		lab.Do(f.t, ".", "mv", userProgram{name: "sales"}.build(f.t, source, instance), program)
	}
	return program
}

// runSales runs the program sales with the named instance, and returns what it has printed.
func (f *fleet) runSales(name string, args ...string) string {
	f.t.Helper()
	cmd := exec.CommandContext(f.t.Context(), f.salesProgram(name), args...)
	cmd.Env = []string{"INTERLOK_HA_SOCKET=" + f.Socket(name)}

	out, err := cmd.Output()
	if err != nil {
		f.t.Fatalf("sales %q on %s: %v\n%s", args, name, err, out)
	}
	return string(out)
}

// sale is what a shop has printed. charge and ship are the keys of the effects, and are empty if these have not run.
type sale struct{ charge, ship, receipt, end string }

// effects returns the sale without its end.
func (s sale) effects() sale { return sale{charge: s.charge, ship: s.ship, receipt: s.receipt} }

// deliver delivers an order under the named instance. The function shop of the program sales explains shipping.
func (f *fleet) deliver(name, workflow, id, shipping string) sale {
	f.t.Helper()
	printed := map[string]string{}
	for line := range strings.Lines(f.runSales(name, "shop", workflow, id, shipping)) {
		word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		printed[word] = rest
	}
	return sale{printed["charge"], printed["ship"], printed["receipt"], printed["end"]}
}
