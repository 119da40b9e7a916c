package folder

import (
	"context"
	"io"
	"io/fs"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/ledger/memory"
	"github.com/interlok-ha/interlok-ha/internal/message/notices"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// rigQuiet is the option Quiet of a rig.
const rigQuiet = 10 * time.Second

// rig is a real folder and a cluster in memory, under the clock of package synctest.
type rig struct {
	*testing.T
	options Options
	cluster *memory.Cluster
	// ledger is that of the present master.
	ledger  *ledger.Ledger
	notices *notices.Board
	// start runs a further call of Consume in the program of the present master.
	start func(o Options, fn handler) (stop func())
	disk  *hookedDisk
	// handle is the program's handler. By default it posts the file's content.
	handle handler

	mu    sync.Mutex // guards posts
	posts []string
}

func withRig(t *testing.T, test func(r *rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{T: t, cluster: new(memory.Cluster), disk: new(hookedDisk)}
		r.options = Options{Dir: t.TempDir(), Quiet: rigQuiet}
		r.handle = r.postContent
		r.must(os.Mkdir(r.path("in"), 0o777))
		test(r)
	})
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) path(name string) string { return filepath.Join(r.options.Dir, name) }

// only returns the one path that matches a pattern.
func (r *rig) only(pattern string) string {
	r.Helper()
	paths, _ := filepath.Glob(r.path(pattern))
	if len(paths) != 1 {
		r.Fatalf("%s matches %q, want one file", pattern, paths)
	}
	return paths[0]
}

// upload writes a file into the folder "in". It was modified on the given day of a month.
func (r *rig) upload(name, content string, day int) {
	r.Helper()
	modified := time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC)
	r.must(os.WriteFile(r.path("in/"+name), []byte(content), 0o666))
	r.must(os.Chtimes(r.path("in/"+name), modified, modified))
}

// plugin gives a profiler its ledger and its board of notices.
type plugin struct {
	ledger  *ledger.Ledger
	notices *notices.Board
}

func (plugin) Observe([]profiler.Event) {}

func (p plugin) Ledger() *ledger.Ledger  { return p.ledger }
func (p plugin) Notices() *notices.Board { return p.notices }

// promote starts a master and its consumer. The former master's consumer keeps running, as a deposed program may.
func (r *rig) promote() (stop func()) {
	if r.ledger != nil {
		r.ledger.End()
	}
	r.notices = new(notices.Board)
	r.ledger = ledger.New(r.cluster.Promote(true))
	r.ledger.SetCluster("test", shell.Target{})
	p, err := profiler.New(profiler.Config{Plugins: []profiler.Plugin{plugin{r.ledger, r.notices}}})
	r.must(err)

	ctx, cancel := context.WithCancel(r.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = p.Run(ctx) })
	synctest.Wait()

	r.start = func(o Options, fn handler) func() {
		ctx, cancel := context.WithCancel(ctx)
		running.Go(func() {
			if err := consume(ctx, p.Workflow("files", profiler.Attempts(3)), o, fn, r.disk); err != nil {
				r.Error(err)
			}
		})
		synctest.Wait()
		return cancel
	}
	r.start(r.options, r.handle)

	stop = func() {
		cancel()
		running.Wait()
	}
	r.Cleanup(stop)
	return stop
}

// pass advances the simulated clock.
func (r *rig) pass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (r *rig) post(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.posts = append(r.posts, text)
}

func (r *rig) postContent(_ context.Context, f *os.File) error {
	content, err := io.ReadAll(f)
	r.post(string(content))
	return err
}

// postRows is a handler that posts the column "item" of each row.
func (r *rig) postRows(ctx context.Context, f *os.File) error {
	rows := Rows(f, "item")
	return profiler.Each(ctx, "post", rows, 1, func(_ context.Context, _ string, row map[string]string) error {
		r.post(row["item"])
		return nil
	})
}

func (r *rig) wantPosts(want ...string) {
	r.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.Equal(r.posts, want) {
		r.Errorf("posts = %q, want %q", r.posts, want)
	}
}

// short returns a path from Options.Dir on, with HASH, KEY and TRY in place of the parts that vary.
func (r *rig) short(path string) string {
	relative, _ := filepath.Rel(r.options.Dir, path)
	relative = regexp.MustCompile(`interlok-[0-9a-f-]{36}`).ReplaceAllString(relative, "KEY")
	relative = regexp.MustCompile(`[A-Z2-7]{26}`).ReplaceAllString(relative, "TRY")
	relative = regexp.MustCompile(claimPrefix+`\d+`).ReplaceAllString(relative, "NOTE")
	return regexp.MustCompile(`[0-9a-f]{24}`).ReplaceAllString(filepath.ToSlash(relative), "HASH")
}

func (r *rig) wantFiles(want ...string) {
	r.Helper()
	var got []string
	r.must(filepath.WalkDir(r.options.Dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && !r.isNoteOfClaimedFile(path) {
			got = append(got, r.short(path))
		}
		return err
	}))

	slices.Sort(got)
	if !slices.Equal(got, want) {
		r.Errorf("files = %q, want %q", got, want)
	}
}

// isNoteOfClaimedFile reports whether path is the note of a claim, while a file is in the folder "work".
func (r *rig) isNoteOfClaimedFile(path string) bool {
	claimed, err := filepath.Glob(r.path("work/*/[^.]*"))
	r.must(err)
	return len(claimed) > 0 && r.short(path) == "work/HASH/NOTE"
}

// wantReport checks that the error which the master has of the folder contains a text. "" stands for no error.
func (r *rig) wantReport(text string) {
	r.Helper()
	for _, source := range r.sources() {
		if !source.IsFolder() || !hasText(source.Error, text) {
			r.Errorf("report = %+v, want a folder with the error %q", source, text)
		}
	}
}

// wantAdvice is like wantReport for the advice.
func (r *rig) wantAdvice(text string) {
	r.Helper()
	for _, source := range r.sources() {
		advice := source.Advice
		if source.Remedy != "" {
			advice += "; " + source.Remedy
		}
		if !hasText(advice, text) {
			r.Errorf("advice = %q, want %q", advice, text)
		}
	}
}

func (r *rig) sources() []notices.Source {
	r.Helper()
	sources := r.notices.Sources()
	if len(sources) == 0 {
		r.Fatal("the master has no source, want the folder")
	}
	return sources
}

// hasText reports whether got contains want. Only "" matches "".
func hasText(got, want string) bool {
	return strings.Contains(got, want) && (got == "") == (want == "")
}

// retry is the operator's retry of the file with this name.
func (r *rig) retry(name string) {
	r.Helper()
	r.must(r.ledger.Retry(name + "@" + filepath.Base(filepath.Dir(r.only("error/*/"+name)))))
}

// blockOn makes the handler wait at the file with this name, until the test calls release.
func (r *rig) blockOn(name string) (release func()) {
	blocked, release := context.WithCancel(r.Context())
	next := r.handle
	r.handle = func(ctx context.Context, f *os.File) error {
		if filepath.Base(f.Name()) == name {
			<-blocked.Done()
		}
		return next(ctx, f)
	}
	return release
}

// logOf runs a test with a rig, and returns its log.
func logOf(t *testing.T, test func(r *rig)) string {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)

	withRig(t, test)
	return logged.String()
}

// hookedDisk calls a test's function in place of each of its calls. It leaves the syncs out, which only cost time.
type hookedDisk struct {
	mu   sync.Mutex // guards the fields below
	hook diskHook
	// fuse is the type of FUSE that the disk pretends to be, or "".
	fuse string
	// sources has the former path of each file or folder that was about to be renamed.
	sources map[string]string
}

// diskHook gets the name of an operation, and the path that it creates or syncs. The function do carries it out.
type diskHook func(op, path string, do func() error) error

func (d *hookedDisk) intercept(hook diskHook) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.hook = hook
}

func (d *hookedDisk) mount(fuse string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.fuse = fuse
}

func (d *hookedDisk) fuseType(string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.fuse
}

func (d *hookedDisk) call(op, path string, do func() error) error {
	d.mu.Lock()
	hook := d.hook
	d.mu.Unlock()
	if hook == nil {
		return do()
	}
	return hook(op, path, do)
}

func (d *hookedDisk) mkdir(path string) error {
	return d.call("mkdir", path, func() error { return localDisk{}.mkdir(path) })
}

func (d *hookedDisk) noteSource(from, to string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.sources == nil {
		d.sources = map[string]string{}
	}
	d.sources[to] = from
}

func (d *hookedDisk) sourceOf(path string) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.sources[path]
}

func (d *hookedDisk) rename(from, to string) error {
	d.noteSource(from, to)
	return d.call("rename", to, func() error { return localDisk{}.rename(from, to) })
}

func (d *hookedDisk) renameFile(from, to string) error {
	d.noteSource(from, to)
	return d.call("rename", to, func() error { return localDisk{}.renameFile(from, to) })
}

func (d *hookedDisk) sync(path string) error {
	return d.call("sync", path, func() error {
		_, err := os.Stat(path)
		return err
	})
}
