package folder_test

import (
	"log"
	"os"
	"path/filepath"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/profiler"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// folderWith returns a temporary folder whose folder "in" has files with these names and contents.
func folderWith(files map[string]string) (dir string) {
	dir, err := os.MkdirTemp("", "feeds")
	check(err)
	check(os.Mkdir(filepath.Join(dir, "in"), 0o777))

	for name, content := range files {
		check(os.WriteFile(filepath.Join(dir, "in", name), []byte(content), 0o666))
	}
	return dir
}

// master is the plugin that gives a profiler its ledger.
type master struct{ ledger *ledger.Ledger }

func (master) Observe([]profiler.Event) {}

func (m master) Ledger() *ledger.Ledger { return m.ledger }

// inMemory returns the profiler of a master whose cluster exists only in memory.
func inMemory() *profiler.Profiler {
	l := ledger.New(new(memory.Cluster).Promote(false))
	l.SetCluster("example", shell.Target{})

	p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{master{l}}})
	check(err)
	return p
}
