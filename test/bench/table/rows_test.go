//go:build linux

package table

import (
	"fmt"
	"strings"
	"time"
)

// group is the rows that share a cluster.
type group struct {
	// via names the interface of those rows whose works name none.
	via     string
	program func(*source) []string
	// fill names the work that stores messages before the rows are measured, or is empty. If it is set, each size is
	// the number of stored messages.
	fill string
	// firstTurn is the least time for which the program is warmed up, if its runtime compiles it meanwhile.
	firstTurn time.Duration
	rows      []row
}

// row is a work with its callers and sizes. Its growth is reported wherever a size is ten times another.
type row struct {
	work    string
	callers []int
	unit    string
	sizes   []int
	// baseline is a peer, or oneDelivery.
	baseline string
}

// The baselines.
const (
	inbox        = "PostgreSQL"
	dbos         = "DBOS"
	dbosInPython = "DBOS in Python"
	inboxInNode  = "PostgreSQL in Node"
	dbosInNode   = "DBOS in Node"
	// oneDelivery is Deliver with one effect, in the row's own cluster.
	oneDelivery = "Deliver"
)

// The units of sizes. An operation of a row in storedUnit or valueUnit leaves no message that a slave could confirm.
const (
	storedUnit = "stored messages"
	valueUnit  = "bytes of a value"
)

var (
	one      = []int{1}
	few      = []int{2, 8}
	many     = []int{64}
	values   = []int{230, 2300, 23_000, 230_000}
	texts    = []int{590, 5900, 59_000}
	stored   = []int{1100, 11_000, 110_000}
	labelled = []int{7300, 73_000}
)

var groups = []group{
	{via: "run", program: (*source).command, rows: []row{
		{"deliver", one, "effects", []int{0, 1, 10, 100, 1000}, inbox},
		{"deliver", few, "effects", one, inbox},
		{"deliver", many, "effects", []int{0, 1, 10}, inbox},
		{"result", one, "bytes", texts, inbox},
		{"wrap", one, "producers", []int{1, 10, 100}, inbox},
		{"wrap", few, "producers", one, inbox},
		{"wrap", many, "producers", one, inbox},
		{"wrap", one, "producers", one, oneDelivery},
		{"wrap", many, "producers", one, oneDelivery},
		{"each", one, "parts", []int{31, 310, 3100}, inbox},
		{"middleware", one, "bytes", texts, inbox},
		{"middleware", few, "bytes", texts[:1], inbox},
		{"middleware", many, "bytes", texts[:1], inbox},
		{"file", one, "bytes", []int{830, 8300, 1_900_000, 19_000_000}, inbox},
		{"backlog", one, "files", []int{23, 230}, inbox},
		{"produce", one, "bytes", []int{830, 8300, 1_900_000, 19_000_000}, inbox},
		{"produce", few, "bytes", []int{830}, inbox},
		{"kafka", few, "bytes", texts[:1], inbox},
		{"kafka", []int{16}, "bytes", texts[:2], inbox},
		{"workflow", one, "steps", []int{3, 30, 300}, dbos},
		{"workflow", few, "steps", []int{3}, dbos},
		{"workflow", many, "steps", []int{3}, dbos},
		{"echo", one, "bytes", texts, dbos},
		{"shell/steps", one, "producers", []int{1, 10}, inbox},
		{"shell/steps", few, "producers", one, inbox},
		{"shell/put", one, valueUnit, values, inbox},
		{"shell/get", one, valueUnit, values[2:], inbox},
		{"cli/put", one, valueUnit, values, inbox},
		{"cli/put", few, valueUnit, values[:1], inbox},
		{"cli/get", one, valueUnit, values[2:], inbox},
	}},
	{via: "ha", program: (*source).embedded, rows: []row{
		{"deliver", one, "effects", []int{1, 10, 100}, inbox},
		{"deliver", few, "effects", one, inbox},
		{"deliver", many, "effects", one, inbox},
		{"wrap", one, "producers", one, inbox},
		{"wrap", one, "producers", one, oneDelivery},
		{"wrap", many, "producers", one, oneDelivery},
		{"each", one, "parts", []int{310, 3100}, inbox},
		{"middleware", one, "bytes", texts[:1], inbox},
		{"file", one, "bytes", []int{830}, inbox},
		{"workflow", one, "steps", []int{3, 30, 300}, dbos},
		{"workflow", few, "steps", []int{3}, dbos},
		{"workflow", many, "steps", []int{3}, dbos},
		{"put", one, valueUnit, values, inbox},
		{"put", few, valueUnit, values[:1], inbox},
		{"put", many, valueUnit, values[:2], inbox},
		{"get", one, valueUnit, values[2:], inbox},
	}},
	{via: "woven", program: (*source).woven, rows: []row{
		{"wrap", one, "producers", []int{1, 10}, inbox},
		{"wrap", few, "producers", one, inbox},
		{"wrap", many, "producers", one, inbox},
	}},
	{via: "jar", program: (*source).java, firstTurn: 20 * time.Second, rows: []row{
		{"wrap", many, "producers", one, inbox},
		{"wrap", few, "producers", one, inbox},
		{"wrap", one, "producers", []int{1, 10, 100}, inbox},
		{"payload", one, "bytes", values[2:], inbox},
	}},
	{via: "python", program: (*source).python, rows: []row{
		{"threads/workflow", one, "steps", []int{3, 30, 300}, dbosInPython},
		{"threads/workflow", few, "steps", []int{3}, dbosInPython},
		{"threads/workflow", many, "steps", []int{3}, dbosInPython},
		{"threads/echo", one, "bytes", texts[1:], dbosInPython},
		{"asyncio/workflow", one, "steps", []int{3, 30}, dbosInPython},
		{"asyncio/workflow", few, "steps", []int{3}, dbosInPython},
		{"asyncio/workflow", many, "steps", []int{3}, dbosInPython},
		{"asyncio/echo", one, "bytes", texts[1:], dbosInPython},
	}},
	{via: "node", program: (*source).node, firstTurn: 3 * time.Second, rows: []row{
		{"deliver", one, "effects", one, inboxInNode},
		{"deliver", few, "effects", one, inboxInNode},
		{"deliver", many, "effects", one, inboxInNode},
		{"order", one, "effects", []int{3}, dbosInNode},
		{"order", few, "effects", []int{3}, dbosInNode},
		{"order", many, "effects", []int{3}, dbosInNode},
	}},
	{via: "stored", program: (*source).command, fill: "fill", rows: []row{
		{"cli/ls", one, storedUnit, stored[1:], inbox},
		{"cli/search", one, storedUnit, stored[1:], inbox},
		{"cli/slow", one, storedUnit, stored[1:], inbox},
		{"cli/show", one, storedUnit, stored[1:], inbox},
		{"cli/status", one, storedUnit, stored[1:], inbox},
		{"cli/backup", one, storedUnit, stored[1:], inbox},
		{"cli/export", one, storedUnit, stored[1:], inbox},
		{"dashboard/ls", one, storedUnit, stored, inbox},
		{"dashboard/search", one, storedUnit, stored, inbox},
		{"dashboard/slow", one, storedUnit, stored[1:], inbox},
		{"dashboard/show", one, storedUnit, stored[1:], inbox},
		{"dashboard/counts", one, storedUnit, stored[1:], inbox},
		{"dashboard/status", one, storedUnit, stored[1:], inbox},
		// These come last, because they add messages. The cache is full, so each one moves another to the archive.
		{"deliver-beside", one, "earlier messages", stored[2:], inbox},
		{"deliver-beside", many, "earlier messages", stored[2:], inbox},
	}},
	{via: "labelled", program: (*source).command, fill: "fill-labelled", rows: []row{
		{"dashboard/label", one, storedUnit, labelled, inbox},
		{"dashboard/profile", one, storedUnit, labelled[1:], inbox},
		{"cli/label", one, storedUnit, labelled[1:], inbox},
		// These come last, because they add messages.
		{"deliver-labelled", one, "earlier messages", labelled[1:], inbox},
		{"deliver-labelled", many, "earlier messages", labelled[1:], inbox},
	}},
}

// rateTargets has the least rates that we want at each round trip, as multiples of the baseline's. Each other line in
// which both sides do the same work should reach 1.
var rateTargets = map[time.Duration]map[string]float64{
	0:                    {"run/deliver:1x1": 1.2, "run/deliver:1x64": 2.5, "run/deliver:10x64": 2.6},
	time.Millisecond:     {"run/deliver:1x2": 1.05, "run/deliver:1x8": 1.15, "run/deliver:1x64": 2.5},
	5 * time.Millisecond: {"run/deliver:1x8": 1.1, "run/deliver:1x64": 1.9},
}

// The line manyEffects may write at most bytesTarget times the bytes of fewerEffects.
const (
	fewerEffects, manyEffects = "run/deliver:100x1", "run/deliver:1000x1"
	bytesTarget               = 12
)

// lineName returns the name of a row at a size, such as run/deliver:100x1.
func (g group) lineName(r row, size, callers int) string {
	name := fmt.Sprintf("%s:%dx%d", r.work, size, callers)
	if !strings.Contains(name, "/") {
		name = g.via + "/" + name
	}
	if r.baseline == oneDelivery {
		name += ":" + oneDelivery
	}
	return name
}

func hasTarget(line string) bool {
	hasBytesTarget := *roundTrip == 0 && (line == fewerEffects || line == manyEffects)
	return rateTargets[*roundTrip][line] != 0 || hasBytesTarget
}
