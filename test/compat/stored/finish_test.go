//go:build linux

package stored

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// finishWork lets today's shops finish the recorded work, and checks the calls that they make.
func finishWork(c *cluster, master string, r recording) {
	before := c.messages(master, "")
	for _, m := range before {
		if m.is("retried") {
			c.do(master, "messages", "retry", "--workflow", m.Workflow, m.ID)
		}
		if m.name() == "invoices/open" {
			c.do(master, "messages", "send", "--workflow", m.Workflow, m.ID, "paid", "990")
		}
	}

	c.openShop(master, append([]string{c.shop, "finish"}, deliveries(before, r)...)...)
	if slices.ContainsFunc(before, func(m message) bool { return strings.HasPrefix(m.Workflow, "py_") }) {
		// A server imports what was a script when the work was begun.
		c.openShop(master, c.python, "-c", "import shop", "finish")
	}

	after := awaitEnds(c, master, before)
	expectCalls(c, r)
	expectContent(c, master, r)

	// The recorded loose ends stay, and finishing the work adds none.
	want := slices.DeleteFunc(r.of("loose-end"), func(name string) bool { return strings.Contains(name, "/retried") })
	if got := looseEnds(c, master); !slices.Equal(got, want) {
		c.t.Errorf("the loose ends are %q, want %q", got, want)
	}

	// A message of the reporting hooks has no journal, so only its steps show that the effect may have happened before.
	for _, m := range after {
		if m.name() == "orders/open-report" && !slices.Equal(m.Repeated, []string{"ship"}) {
			c.t.Errorf("%s has repeated %q, want ship", m.name(), m.Repeated)
		}
	}
}

// deliveries returns the messages that a source delivers again. Those are all that the shop has ever had, also the ones
// that have ended, and that only the archive remembers. One run is started again too.
func deliveries(all []message, r recording) []string {
	names := map[string]bool{}
	for _, call := range slices.Concat(r.of("ended"), r.of("open")) {
		name, _, _ := strings.Cut(call, " ")
		names[name] = true
	}

	for _, m := range all {
		names[m.name()] = true
		hasNoHandler := m.Workflow == "imports" || strings.HasSuffix(m.ID, " (parcel)")
		if hasNoHandler || (m.Run && m.name() != "sales/done") {
			delete(names, m.name())
		}
	}
	return slices.Sorted(maps.Keys(names))
}

// awaitEnds waits until each message has its last state, and returns the messages.
func awaitEnds(c *cluster, master string, before []message) (after []message) {
	want := map[string]string{}
	for _, m := range before {
		want[m.name()] = lastState(m)
	}

	isMisfitRetried := false
	deadline := time.Now().Add(patience)
	lab.Wait(c.t, "the end of the work", 2*patience, func() bool {
		after = c.messages(master, "")
		open := slices.DeleteFunc(slices.Clone(after), func(m message) bool {
			return m.State == want[m.name()] || m.Phase == want[m.name()] || want[m.name()] == ""
		})

		for _, m := range open {
			switch {
			case m.is("misfit") && m.State == "given-up" && !isMisfitRetried:
				c.do(master, "messages", "retry", "--workflow", m.Workflow, m.ID)
				isMisfitRetried = true
			case m.State != "running" || time.Now().After(deadline):
				c.t.Fatalf("a message is %+v, want it to be %s", m, want[m.name()])
			}
		}
		return len(open) == 0
	})
	return after
}

// lastState returns the state or the phase in which a recorded message has to end.
func lastState(m message) string {
	switch {
	case m.is("sleeping"), m.Workflow == "bookings":
		return "sleeping"
	case m.is("retried"), m.is("leftover"):
		return "done"
	case m.Workflow == "returns": // The undo follows a permanent error.
		return "failed"
	case m.State == "in-flight", m.State == "running":
		return "done"
	}
	return m.State
}

// expectCalls checks that each open call is made again with its key and its argument, and that no other is repeated.
func expectCalls(c *cluster, r recording) {
	made := c.calls().of("ended")

	// A call is the message, the name, the key and the argument. It is a repetition even if it has another key.
	seen := map[string]bool{}
	for _, call := range slices.Concat(r.of("ended"), made) {
		withoutKey := strings.Join(slices.Delete(strings.Fields(call), 2, 3), " ")
		if seen[withoutKey] {
			c.t.Errorf("a call that had ended is made again: %s", call)
		}
		seen[withoutKey] = true
	}

	for _, call := range r.of("open") {
		if isCancelled := strings.Contains(call, "/cancelled"); slices.Contains(made, call) == isCancelled {
			c.t.Errorf("the open call %s is made again: %v, want %v; the calls are\n%s",
				call, isCancelled, !isCancelled, strings.Join(made, "\n"))
		}
	}

	inQueue := slices.DeleteFunc(made, func(call string) bool { return !strings.HasPrefix(call, "queue/") })
	idOf := func(call string) string { return strings.Fields(call)[0] }
	if !slices.IsSortedFunc(inQueue, func(a, b string) int { return strings.Compare(idOf(a), idOf(b)) }) {
		c.t.Errorf("the runs of one order key make the calls %q, want them in the order of their ids", inQueue)
	}
}

// looseEnds returns the deliveries that have ended, and that an operator should look at. An instance reports those only
// for a day, so this function decodes their records, and takes them for new.
func looseEnds(c *cluster, master string) (names []string) {
	for _, m := range c.messages(master, "") {
		if m.Run || m.State == "in-flight" || m.is("leftover") || m.is("retried") {
			continue
		}

		decoded := must(codec.Decode([]byte(c.do(master, "cache", "get", m.ID))))
		record := decoded.Record()
		record.Age = 0
		if record.HasLooseEnd() {
			names = append(names, m.name())
		}
	}
	return names
}
