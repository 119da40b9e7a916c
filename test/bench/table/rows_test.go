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
	// isNew says that the last release lacks the feature, so that release is not measured.
	isNew bool
	// firstTurn is the least time for which the program is warmed up, if its runtime compiles it meanwhile.
	firstTurn time.Duration
	rows      []row
}

// row is a work with its sizes. Its growth is reported wherever a size is ten times another.
type row struct {
	work    string
	callers int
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
	values   = []int{230, 2300, 23_000, 230_000}
	texts    = []int{590, 5900, 59_000}
	stored   = []int{1100, 11_000, 110_000}
	labelled = []int{7300, 73_000}
)

var groups = []group{
	{via: "run", program: (*source).command, rows: []row{
		{"deliver", 1, "effects", []int{0, 1, 10, 100, 1000}, inbox},
		{"deliver", 64, "effects", []int{0, 1, 10}, inbox},
		{"result", 1, "bytes", texts, inbox},
		{"wrap", 1, "producers", []int{1, 10, 100}, inbox},
		{"wrap", 64, "producers", one, inbox},
		{"wrap", 1, "producers", one, oneDelivery},
		{"wrap", 64, "producers", one, oneDelivery},
		{"each", 1, "parts", []int{31, 310, 3100}, inbox},
		{"middleware", 1, "bytes", texts, inbox},
		{"middleware", 64, "bytes", texts[:1], inbox},
		{"file", 1, "bytes", []int{830, 8300, 1_900_000, 19_000_000}, inbox},
		{"backlog", 1, "files", []int{23, 230}, inbox},
		{"produce", 1, "bytes", []int{830, 8300, 1_900_000, 19_000_000}, inbox},
		{"kafka", 16, "bytes", texts[:2], inbox},
		{"workflow", 1, "steps", []int{3, 30, 300}, dbos},
		{"workflow", 64, "steps", []int{3}, dbos},
		{"echo", 1, "bytes", texts, dbos},
		{"shell/steps", 1, "producers", []int{1, 10}, inbox},
		{"shell/put", 1, valueUnit, values, inbox},
		{"shell/get", 1, valueUnit, values[2:], inbox},
		{"cli/put", 1, valueUnit, values, inbox},
		{"cli/get", 1, valueUnit, values[2:], inbox},
	}},
	{via: "ha", program: (*source).embedded, rows: []row{
		{"deliver", 1, "effects", []int{1, 10, 100}, inbox},
		{"deliver", 64, "effects", one, inbox},
		{"wrap", 1, "producers", one, inbox},
		{"wrap", 1, "producers", one, oneDelivery},
		{"wrap", 64, "producers", one, oneDelivery},
		{"each", 1, "parts", []int{310, 3100}, inbox},
		{"middleware", 1, "bytes", texts[:1], inbox},
		{"file", 1, "bytes", []int{830}, inbox},
		{"workflow", 1, "steps", []int{3, 30, 300}, dbos},
		{"workflow", 64, "steps", []int{3}, dbos},
		{"put", 1, valueUnit, values, inbox},
		{"put", 64, valueUnit, values[:2], inbox},
		{"get", 1, valueUnit, values[2:], inbox},
	}},
	{via: "woven", program: (*source).woven, rows: []row{
		{"wrap", 1, "producers", []int{1, 10}, inbox},
		{"wrap", 64, "producers", one, inbox},
	}},
	{via: "jar", program: (*source).java, firstTurn: 20 * time.Second, rows: []row{
		{"wrap", 64, "producers", one, inbox},
		{"wrap", 1, "producers", []int{1, 10, 100}, inbox},
		{"payload", 1, "bytes", values[2:], inbox},
	}},
	{via: "python", program: (*source).python, rows: []row{
		{"threads/workflow", 1, "steps", []int{3, 30, 300}, dbosInPython},
		{"threads/workflow", 64, "steps", []int{3}, dbosInPython},
		{"threads/echo", 1, "bytes", texts[1:], dbosInPython},
		{"asyncio/workflow", 1, "steps", []int{3, 30}, dbosInPython},
		{"asyncio/workflow", 64, "steps", []int{3}, dbosInPython},
		{"asyncio/echo", 1, "bytes", texts[1:], dbosInPython},
	}},
	{via: "node", program: (*source).node, isNew: true, firstTurn: 3 * time.Second, rows: []row{
		{"deliver", 1, "effects", one, inboxInNode},
		{"deliver", 64, "effects", one, inboxInNode},
		{"order", 1, "effects", []int{3}, dbosInNode},
		{"order", 64, "effects", []int{3}, dbosInNode},
	}},
	{via: "stored", program: (*source).command, fill: "fill", rows: []row{
		{"cli/ls", 1, storedUnit, stored[1:], inbox},
		{"cli/search", 1, storedUnit, stored[1:], inbox},
		{"cli/show", 1, storedUnit, stored[1:], inbox},
		{"cli/status", 1, storedUnit, stored[1:], inbox},
		{"cli/backup", 1, storedUnit, stored[1:], inbox},
		{"cli/export", 1, storedUnit, stored[1:], inbox},
		{"dashboard/ls", 1, storedUnit, stored, inbox},
		{"dashboard/search", 1, storedUnit, stored, inbox},
		{"dashboard/show", 1, storedUnit, stored[1:], inbox},
		{"dashboard/counts", 1, storedUnit, stored[1:], inbox},
		{"dashboard/status", 1, storedUnit, stored[1:], inbox},
		// These come last, because they add messages. The cache is full, so each one moves another to the archive.
		{"deliver-beside", 1, "earlier messages", stored[2:], inbox},
		{"deliver-beside", 64, "earlier messages", stored[2:], inbox},
	}},
	{via: "labelled", program: (*source).command, fill: "fill-labelled", isNew: true, rows: []row{
		{"dashboard/label", 1, storedUnit, labelled, inbox},
		{"dashboard/profile", 1, storedUnit, labelled[1:], inbox},
		{"cli/label", 1, storedUnit, labelled[1:], inbox},
		// These come last, because they add messages.
		{"deliver-labelled", 1, "earlier messages", labelled[1:], inbox},
		{"deliver-labelled", 64, "earlier messages", labelled[1:], inbox},
	}},
}

// rateTargets are the least rates that we want, as multiples of the baseline's. Each other line in which both sides do
// the same work should reach 1.
var rateTargets = map[string]float64{
	"run/deliver:1x1":       1.2,
	"run/deliver:1x64":      3,
	"ha/deliver:1x1":        1.5,
	"ha/deliver:1x64":       3.5,
	"run/workflow:3x1":      1.1,
	"run/workflow:3x64":     4,
	"threads/workflow:3x1":  1.5,
	"threads/workflow:3x64": 3,
	"node/order:3x1":        2,
	"node/order:3x64":       2,
	"run/file:830x1":        1.5,
}

// The line manyEffects may write at most bytesTarget times the bytes of fewerEffects.
const (
	fewerEffects, manyEffects = "run/deliver:100x1", "run/deliver:1000x1"
	bytesTarget               = 12
)

// lineName returns the name of a row at a size, such as run/deliver:100x1.
func (g group) lineName(r row, size int) string {
	name := fmt.Sprintf("%s:%dx%d", r.work, size, r.callers)
	if !strings.Contains(name, "/") {
		name = g.via + "/" + name
	}
	if r.baseline == oneDelivery {
		name += ":" + oneDelivery
	}
	return name
}

func hasTarget(line string) bool {
	return rateTargets[line] != 0 || line == fewerEffects || line == manyEffects
}
