package report

import "sync"

var (
	openMu sync.Mutex // guards open
	open   = map[string]int{}
)

// CountOpen adds n, which is 1 or -1, to the number of workflows in this process that have the message with this id.
func CountOpen(id string, n int) {
	openMu.Lock()
	defer openMu.Unlock()
	if open[id] += n; open[id] == 0 {
		delete(open, id)
	}
}

// IsOpen reports whether a workflow of this process, woven or wrapped, has the message with this id.
func IsOpen(id string) bool {
	openMu.Lock()
	defer openMu.Unlock()
	return open[id] > 0
}
