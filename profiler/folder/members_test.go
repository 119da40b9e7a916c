package folder

import (
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestFileIsMissingOnlyIfAllFoldersOfItsWorkflowLackIt(t *testing.T) {
	withRig(t, func(r *rig) {
		r.handle = r.postRows
		release := r.blockOn("long")
		r.upload("bad", "item\ntoo,many\n", 1)
		r.upload("long", "item\nkettle\n", 2)
		r.promote()

		south := Options{Dir: r.TempDir(), Quiet: rigQuiet}
		r.must(os.Mkdir(filepath.Join(south.Dir, "in"), 0o777))
		r.start(south, r.handle)
		r.pass(15 * time.Second)

		r.retry("bad")
		r.pass(2 * time.Minute)
		r.wantReport("")

		r.must(os.RemoveAll(r.path("error")))
		release()
		r.pass(3 * time.Second)
		r.wantReport("is in flight, but not in this machine's folder")
	})
}
