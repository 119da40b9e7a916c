package demo

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/internal/host/socketdir"
)

const (
	// The heartbeat settings give a lease of one second. That keeps the demo quick, but still tolerates the
	// scheduling delays of a busy machine.
	delay   = 200 * time.Millisecond // between two heartbeats
	retries = 5
	pace    = 20 * time.Millisecond // between two messages of the source
	latency = 35 * time.Millisecond // how long the sink takes to answer
	calm    = 50                    // messages that must flow after each act
	limit   = 10 * time.Second      // timeout for each expected event
	tries   = 5                     // attempts at a planned hand-over
)

var names = []string{"a", "b", "c"}

// ErrInterrupted is returned by Run if its context ends before the demo is over.
var ErrInterrupted = errors.New("the demo was interrupted, and has stopped all its processes")

// ErrFailed is returned by Run if a check of the demo failed. Report.Wrong lists the failures.
var ErrFailed = errors.New("at least one of the demo's checks failed")

// Config contains the options of Run.
type Config struct {
	Out     io.Writer // receives the running commentary, one line per event
	Colour  bool      // whether the commentary is coloured
	Verbose bool      // whether the commentary includes details and the instances' logs
	Keep    bool      // whether to keep the temporary folder afterwards
	// Environ is the environment of the child processes.
	Environ []string
}

// Run runs the demo and returns its report. The error is ErrFailed, ErrInterrupted, or the reason why the
// demo could not run. All child processes have ended when Run returns.
//
// The children are started from the binary of this process. Its main function must call NodeMain if the first
// argument is "demo-node".
func Run(ctx context.Context, cfg Config) (*Report, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	tell := newTeller(cfg.Out, cfg.Colour, func(err error) { cancel(fmt.Errorf("cannot write the demo's output: %w", err)) })
	defer tell.close()
	dir, err := makeDir()
	if err != nil {
		return nil, err
	}
	defer func() {
		if cfg.Keep {
			tell.say(plain, "kept: "+dir)
		} else if err := os.RemoveAll(dir); err != nil {
			tell.say(bad, err.Error())
		}
	}()
	p, err := newPlay(cfg, tell, dir)
	if err != nil {
		return nil, err
	}
	closing, closeWorld := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { p.world.run(closing, pace, latency) })
	defer wg.Wait()
	defer closeWorld()
	defer p.end()

	err = p.acts(ctx)
	switch {
	case tell.failed():
		return nil, context.Cause(ctx)
	case ctx.Err() != nil:
		return nil, ErrInterrupted
	case err != nil:
		p.fault(err.Error())
	}
	p.finish(ctx)
	if ctx.Err() != nil {
		return nil, ErrInterrupted
	}
	r := p.report()
	if len(r.Wrong) > 0 {
		p.tellLogs()
		return r, ErrFailed
	}
	return r, nil
}

// play is a running demo.
type play struct {
	*board
	cfg   Config
	tell  *teller
	start time.Duration // CLOCK_BOOTTIME
	world *world
	cast  map[string]*instance

	// Only the goroutine that called Run uses these fields.
	scenes  []*scene
	leftOut []string // see Report.LeftOut

	// board.mu guards the fields below.
	outage        outage   // the latest disruption
	reigns        int      // number of promotions so far
	stalls        int      // how often an instance stalled without being frozen by the demo
	lastPromotion struct { // the latest promotion
		name  string
		epoch uint64
		at    time.Duration
	}
	handOvers []*handOver
	refund    refundRun
	torn      bool     // whether the master is cut off; two masters may then work for a moment
	fatal     error    // set if an instance has exited unexpectedly
	wrong     []string // see Report.Wrong
}

// outage is a disruption that the demo inflicts on the master, such as killing it.
type outage struct {
	at   time.Duration
	name string // for example "the kill"
}

func newPlay(cfg Config, tell *teller, dir string) (*play, error) {
	b := newBoard()
	w, err := newWorld(b, filepath.Join(dir, "world.sock"))
	if err != nil {
		return nil, err
	}
	p := &play{board: b, cfg: cfg, tell: tell, start: boottime.Now(), world: w, cast: map[string]*instance{}}
	w.begun = p.workBegun
	w.ended = p.workEnded
	secret, err := config.Keygen(rand.Reader)
	if err != nil {
		return nil, err
	}
	if err := os.WriteFile(filepath.Join(dir, "key"), []byte(secret+"\n"), 0o600); err != nil {
		return nil, fmt.Errorf("cannot write the key file: %w", err)
	}
	binary, err := ownBinary(dir)
	if err != nil {
		return nil, err
	}
	var random [6]byte
	_, _ = rand.Read(random[:]) // never fails
	cluster := "demo-" + hex.EncodeToString(random[:4])
	network, err := newNetwork(fmt.Sprintf("239.255.%d.%d", random[4], random[5]), unicast)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		socket := filepath.Join(dir, name+".sock")
		p.cast[name] = &instance{
			board: b, name: name, binary: binary, client: adminclient.New(socket),
			args:   append([]string{"demo-node", socket, w.path}, settings(dir, name, cluster, network)...),
			onView: p.viewed, onEnd: p.endedByItself, onLog: p.logged, onFound: p.found, onDone: p.finished,
			onStep: p.progressed,
		}
	}
	p.prologue(network)
	return p, nil
}

// makeDir creates the temporary folder for the sockets and the state files. It falls back to /tmp if the
// paths would be too long for a Unix socket.
func makeDir() (string, error) {
	dir, err := socketdir.Make("ha-demo-", len("/world.sock"))
	if err != nil {
		return "", fmt.Errorf("cannot create a temporary folder: %w", err)
	}
	return dir, nil
}

// await is like board.await, but also returns an error as soon as an instance has exited unexpectedly.
func (p *play) await(ctx context.Context, what string, ok func() bool) error {
	err := p.board.await(ctx, limit, what, func() bool { return p.fatal != nil || ok() })
	p.mu.Lock()
	defer p.mu.Unlock()
	return errors.Join(p.fatal, err)
}

func (p *play) fault(text string) {
	p.change(func() { p.wrong = append(p.wrong, text) })
}

// finish stops making orders, waits until all of them have reached the sink, and shuts the instances down.
func (p *play) finish(ctx context.Context) {
	p.world.source.Close()
	made, _ := p.world.source.Count()
	// A timeout needs no handling here, because the final report counts undelivered messages as lost.
	_ = p.board.await(ctx, limit, "the last message", func() bool {
		return p.world.sink.UpTo() >= made || !slices.ContainsFunc(names, func(name string) bool { return p.cast[name].up })
	})
	p.mu.Lock()
	master := p.lastPromotion.name
	p.mu.Unlock()
	for _, slaves := range []bool{true, false} { // slaves first, so that the master does not hand over
		for _, name := range names {
			i := p.cast[name]
			if i.cmd == nil || (name != master) != slaves {
				continue
			}
			select {
			case <-i.leave():
			case <-ctx.Done():
				return
			case <-time.After(limit):
				p.fault(name + " did not leave when told to")
			}
		}
	}
}

// end kills the instances that still run, and waits until they have exited.
func (p *play) end() {
	p.world.source.Close()
	for _, i := range p.cast {
		i.kill()
	}
	if err := p.board.await(context.Background(), limit, "the end of the last order processor", func() bool { return p.world.current() == nil }); err != nil {
		p.tell.say(bad, err.Error())
		return
	}
	for _, i := range p.cast {
		i.wait()
	}
}

// tellLogs prints the last lines of each instance's log.
func (p *play) tellLogs() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, name := range names {
		p.tell.say(title, "\nThe last lines of the log of "+name+":")
		p.tell.say(plain, strings.Join(p.cast[name].log, "\n"))
	}
}
