//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"syscall"
	"time"
)

func init() {
	// The main thread belongs to the main goroutine, so that no namespace is
	// ever made on it: /proc/PID/ns would show that one.
	runtime.LockOSThread()
}

// Roles of this program when a trial starts it.
const (
	roleVerb    = "role"
	roleLibrary = "library"
	roleDeliver = "deliverer"
	roleFifo    = "fifo"
	roleRaft    = "raft"
	roleRedis   = "redis-writer"
	roleEtcd    = "etcd-candidate"
)

func main() {
	run := benchmark
	if len(os.Args) > 1 && os.Args[1] == roleVerb {
		run = role
	}
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "failover:", err)
		os.Exit(1)
	}
}

// role is what a trial started: role NAME FOLDER NODE ARG...
func role(args []string) error {
	if len(args) < 4 {
		return errors.New("role: too few arguments")
	}
	dir, rest := args[2], args[4:]
	node, err := strconv.Atoi(args[3])
	if err != nil {
		return err
	}
	arg := func(i int) string {
		if i < len(rest) {
			return rest[i]
		}
		return ""
	}
	switch args[1] {
	case roleLibrary:
		return library(dir, node, rest)
	case roleDeliver:
		deliveries, err := strconv.Atoi(arg(0))
		if err != nil {
			return err
		}
		return deliverer(dir, node, deliveries)
	case roleFifo:
		return fifo(dir, node, arg(0))
	case roleRedis:
		return writer(dir, node)
	case roleRaft, roleEtcd:
		d, err := time.ParseDuration(arg(0))
		if err != nil {
			return err
		}
		if args[1] == roleRaft {
			return raftMember(dir, node, d)
		}
		return candidate(dir, node, d)
	}
	return fmt.Errorf("no role %q", args[1])
}

// bench is one run of all of it.
type bench struct {
	dir   string // of the trials
	self  string // this program
	ours  string // interlok-ha
	actor string // what it starts in order to act
	root  string // of the repository
	keep  bool
	out   string
	only  *regexp.Regexp // only selects what is measured, by SLUG/FAULT.
}

// isPartial reports whether the flag -only may have left something out.
func (b *bench) isPartial() bool { return b.only.String() != "" }

func benchmark(args []string) error {
	f := flag.NewFlagSet("failover", flag.ContinueOnError)
	runs := f.Int("runs", 5, "trials of each contender and fault, except a crash and a clean stop")
	shortRuns := f.Int("short-runs", 15, "trials of each contender for a crash and for a clean stop")
	release := f.String("release", "", "another `PROGRAM` of interlok-ha whose takeovers are timed, and only printed")
	all := f.Bool("all", false, "measure all settings of each contender")
	only := f.String("only", "", "contenders and faults whose `SLUG/FAULT` this expression matches; "+
		"for the pauses, FAULT is \"pauses\"")
	part := f.String("part", "", "measure only the takeovers, the pauses, or the repeats of effects after pauses")
	out := f.String("out", "", "folder for pauses.md and failover.md, .csv and .svg; none: print only")
	keep := f.Bool("keep", false, "keep the folders of all trials, with logs")
	busy := f.Bool("busy", false, "keep each core busy with an endless loop")
	seed := f.Uint64("seed", 1, "of the order of trials")
	root := f.String("root", "../../..", "folder of the repository")
	if err := f.Parse(args); err != nil {
		return err
	}
	match, err := regexp.Compile(*only)
	if err != nil {
		return err
	}
	if !slices.Contains([]string{"", "takeovers", "pauses", "repeats"}, *part) {
		return errors.New("-part is takeovers, pauses or repeats")
	}
	if os.Geteuid() != 0 {
		return errors.New("network namespaces need root")
	}
	for _, tool := range []string{"ip", "bridge"} {
		if _, err := exec.LookPath(tool); err != nil {
			return fmt.Errorf("no %s here (Debian: iproute2)", tool)
		}
	}

	b := &bench{root: *root, keep: *keep, out: *out, only: match}
	if b.self, err = os.Executable(); err != nil {
		return err
	}
	// Short, for the paths of sockets.
	if b.dir, err = os.MkdirTemp("", "ilha-bf"); err != nil {
		return err
	}
	if err := b.build(); err != nil {
		return err
	}

	var here []contender
	var missing []string
	for _, c := range contenders() {
		if why := c.peer.missing(); why != "" {
			missing = append(missing, fmt.Sprintf("%s, %s: not measured, no %s here", c.name, c.settings, why))
		} else if *all || c.published {
			here = append(here, c)
		}
	}
	if *release != "" {
		program, err := exec.LookPath(*release)
		if err != nil || !filepath.IsAbs(program) {
			return fmt.Errorf("-release needs the absolute path of a program, and %q is none", *release)
		}
		here = append(here, releaseContender(program))
	}

	counts := runCounts{announced: *shortRuns, silent: *runs}
	var todo []*trial
	for _, t := range plan(here, counts, *seed) {
		if match.MatchString(t.c.slug + "/" + t.f.name) {
			todo = append(todo, t)
		}
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if *busy {
		if err := occupyCores(ctx); err != nil {
			return err
		}
	}
	switch *part {
	case "repeats":
		var section string
		section, err = b.countRepeats(ctx, *runs)
		fmt.Print(section)
	case "", "takeovers":
		err = b.timeTakeovers(ctx, todo, missing)
	}
	wantsPauses := *part == "pauses" || *part == "" && *only == ""
	if wantsPauses && ctx.Err() == nil {
		err = errors.Join(err, b.countRestarts(ctx, *runs))
	}
	if err == nil && !b.keep {
		return os.RemoveAll(b.dir)
	}
	fmt.Fprintln(os.Stderr, "logs are kept in", b.dir)
	return err
}

// timeTakeovers runs the trials, and reports them.
func (b *bench) timeTakeovers(ctx context.Context, todo []*trial, missing []string) error {
	if len(todo) == 0 {
		return fmt.Errorf("-only %q matches no SLUG/FAULT, such as keepalived-usual-200ms-5/crash", b.only)
	}

	h := newHeader()
	for i, t := range todo { // clusters that ran at once would delay each other
		if ctx.Err() != nil {
			break
		}
		t.date = h.began.UTC().Format(time.DateOnly)
		t.do(ctx, b)
		fmt.Fprintf(os.Stderr, "%4d/%d  %-24s %-10s %s\n", i+1, len(todo), t.c.slug, t.f.name, t)
	}
	h.loadAfter = load()
	if err := ctx.Err(); err != nil {
		return err
	}
	return b.report(h, todo, missing)
}

// build builds what is started besides this program.
func (b *bench) build() error {
	b.ours, b.actor = filepath.Join(b.dir, "interlok-ha"), filepath.Join(b.dir, "actor")
	for _, what := range []struct{ in, out, pkg string }{
		{b.root, b.ours, "./cmd/interlok-ha"},
		{filepath.Join(b.root, "test", "bench", "failover"), b.actor, "./actor"},
	} {
		cmd := exec.Command("go", "build", "-C", what.in, "-o", what.out, what.pkg)
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		if said, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("build %s: %w\n%s", what.pkg, err, said)
		}
	}
	return nil
}
