package folder

import (
	"log"
	"os"
	"strings"
	"testing"
	"time"
)

func TestFilesRunOldestFirstOnceTheyAreQuiet(t *testing.T) {
	withRig(t, func(r *rig) {
		r.upload("a", "newer", 2)
		r.upload("b", "older", 1)
		r.upload("c", "half", 3)
		r.promote()

		r.pass(9 * time.Second)
		r.wantPosts()
		r.upload("c", "half and half", 3)

		r.pass(9 * time.Second)
		r.wantPosts("older", "newer")

		r.pass(9 * time.Second)
		r.wantPosts("older", "newer", "half and half")
		r.wantFiles("done/HASH/a", "done/HASH/b", "done/HASH/c")
	})
}

func TestRenamedFileIsReadAtOnce(t *testing.T) {
	withRig(t, func(r *rig) {
		r.options = Options{Dir: r.options.Dir, Pattern: "*.csv", Renamed: true}
		r.upload("a.csv", "first", 1)
		r.upload("b.part", "second", 2)
		r.promote()
		r.wantPosts("first")

		r.pass(time.Minute)
		r.must(os.Rename(r.path("in/b.part"), r.path("in/b.csv")))
		r.pass(pollInterval)
		r.wantPosts("first", "second")
	})
}

func TestMarkerAloneWaitsForTenQuietSeconds(t *testing.T) {
	withRig(t, func(r *rig) {
		r.options = Options{Dir: r.options.Dir, Marker: "*.ok"}
		r.upload("a", "content", 1)
		r.upload("a.ok", "", 1)
		r.promote()

		r.pass(9 * time.Second)
		r.wantPosts()
		r.pass(2 * time.Second)
		r.wantPosts("content")
	})
}

func TestOtherEntriesAreLeftAloneAndLoggedOnce(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)

	withRig(t, func(r *rig) {
		r.options.Pattern = "*.Csv"
		r.upload("DAY.CSV", "selected", 1)
		r.upload(".hidden.csv", "hidden", 1)
		r.upload("notes.txt", "notes", 1)
		r.must(os.Mkdir(r.path("in/folder.csv"), 0o777))
		r.must(os.Symlink("notes.txt", r.path("in/link.csv")))
		r.promote()

		r.pass(time.Minute)
		r.wantPosts("selected")
		r.wantFiles("done/HASH/DAY.CSV", "in/.hidden.csv", "in/link.csv", "in/notes.txt")
	})

	for _, name := range []string{".hidden.csv", "notes.txt", "folder.csv", "link.csv"} {
		if got := strings.Count(logged.String(), name); got != 1 {
			t.Errorf("%s was logged %d times, want once", name, got)
		}
	}
}
