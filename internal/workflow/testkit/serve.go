package testkit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
)

// This file serves engines to the Python package. One process serves all tests of a program, so that only the first
// test waits for its start. Each test gets a new engine on a socket of its own, which has the routes /v1/flow. What
// only a test can do is a command, which is a line of JSON. Each command is answered at once, with such a line.

// command is a request of a test. Each operation except open needs the Socket of an engine.
//
//	open    opens an engine with Replay and DeadlockMs, and answers with Socket
//	close   closes the engine
//	skip    lets up to Ms pass, and answers with SkippedMs, Busy and Stuck
//	serves  answers with Serves, which says whether a program receives the runs of Workflow
//	parent  answers with the Workflow and the ID of the run that has started this one, if it is a child
//	retry   retries the run, as an operator would
type command struct {
	Op         string `json:"op"`
	Socket     string `json:"socket"`
	Replay     bool   `json:"replay"`
	DeadlockMs int64  `json:"deadlockMs"`
	Ms         int64  `json:"ms"`
	Workflow   string `json:"workflow"`
	ID         string `json:"id"`
}

// answer is the result of a command.
type answer struct {
	Error     string `json:"error"`
	Socket    string `json:"socket"`
	SkippedMs int64  `json:"skippedMs"`
	Busy      bool   `json:"busy"`
	Stuck     string `json:"stuck"`
	Serves    bool   `json:"serves"`
	Workflow  string `json:"workflow"`
	ID        string `json:"id"`
}

// Serve carries out commands until their input or ctx ends, and then closes all engines.
func Serve(ctx context.Context, open OpenCache, commands io.Reader, answers io.Writer) error {
	s := &server{openCache: open, engines: map[string]*servedEngine{}}
	defer s.running.Wait()

	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	// A read cannot be interrupted, so it has a goroutine that may outlive this call.
	received := make(chan command)
	failed := make(chan error, 1)
	go func() { failed <- readCommands(ctx, commands, received) }()

	for {
		select {
		case <-ctx.Done():
			return nil
		case err := <-failed:
			return err
		case c := <-received:
			a, err := s.carryOut(ctx, c)
			if err != nil {
				a.Error = err.Error()
			}
			if err := json.NewEncoder(answers).Encode(a); err != nil {
				return fmt.Errorf("answer a command: %w", err)
			}
		}
	}
}

// readCommands sends the commands in the input to a channel, until the input or ctx ends.
func readCommands(ctx context.Context, input io.Reader, to chan<- command) error {
	decoder := json.NewDecoder(input)
	for {
		var c command
		if err := decoder.Decode(&c); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("read a command: %w", err)
		}

		select {
		case to <- c:
		case <-ctx.Done():
			return nil
		}
	}
}

// server has the open engines, by their sockets.
type server struct {
	openCache OpenCache
	engines   map[string]*servedEngine
	// running counts the engines that have not finished closing.
	running sync.WaitGroup
}

func (s *server) carryOut(ctx context.Context, c command) (a answer, err error) {
	if c.Op == "open" {
		patience := time.Duration(c.DeadlockMs) * time.Millisecond
		a.Socket, err = s.open(ctx, Config{Replay: c.Replay, ComparesArguments: true, DeadlockTimeout: patience})
		return a, err
	}

	e := s.engines[c.Socket]
	if e == nil {
		return a, fmt.Errorf("no engine has the socket %q", c.Socket)
	}

	switch c.Op {
	case "close":
		e.stop()
		delete(s.engines, c.Socket)
	case "skip":
		a = e.skip(c.Ms)
	case "serves":
		a.Serves = e.Defined()[c.Workflow]
	case "parent":
		parent := e.ParentOf(codec.RunPrefix + c.Workflow + "/" + c.ID)
		a.Workflow, a.ID, _ = strings.Cut(strings.TrimPrefix(parent, codec.RunPrefix), "/")
	case "retry":
		err = e.Retry(ctx, flowapi.Run{Workflow: c.Workflow, ID: c.ID})
	default:
		err = fmt.Errorf("the command %.64q is not known; install the program and the package from one release", c.Op)
	}
	return a, err
}

// open starts to serve a new engine, and returns its socket once that listens.
func (s *server) open(ctx context.Context, cfg Config) (socket string, _ error) {
	engine, err := Open(s.openCache, cfg)
	if err != nil {
		return "", err
	}
	dir, err := socketFolder()
	if err != nil {
		return "", errors.Join(err, engine.Close())
	}

	release := func() error { return errors.Join(engine.Close(), os.RemoveAll(dir)) }
	socket = filepath.Join(dir, "socket")
	listener, err := new(net.ListenConfig).Listen(ctx, "unix", socket)
	if err != nil {
		return "", errors.Join(fmt.Errorf("serve an engine: %w", err), release())
	}

	e := &servedEngine{Engine: engine}
	ctx, e.stop = context.WithCancel(ctx)
	s.engines[socket] = e
	s.running.Go(func() {
		serveRoutes(ctx, listener, e)
		_ = release() // The test has ended, so nobody would read the error.
	})
	return socket, nil
}

// maxTempDir is the length of the longest temporary folder that leaves room for the path of a socket.
const maxTempDir = 64

// socketFolder creates a private folder for a socket.
func socketFolder() (string, error) {
	parent := os.TempDir()
	if len(parent) > maxTempDir {
		parent = "/tmp"
	}
	return os.MkdirTemp(parent, "interlok-ha-")
}

// servedEngine is an engine behind a socket.
type servedEngine struct {
	*Engine
	stop context.CancelFunc
}

// Wait is like [Engine.Wait], but gives the error for a run that never ends a kind that the API can send.
func (e *servedEngine) Wait(ctx context.Context, r flowapi.Run) (flowapi.Outcome, error) {
	outcome, err := e.Engine.Wait(ctx, r)
	if _, isEndless := errors.AsType[endlessError](err); isEndless {
		err = &admin.Error{Kind: admin.KindRefused, Detail: err.Error()}
	}
	return outcome, err
}

// skip carries out the command of that name.
func (e *servedEngine) skip(ms int64) answer {
	skipped, busy, stuck := e.Skip(time.Duration(min(ms, forever.Milliseconds())) * time.Millisecond)

	a := answer{SkippedMs: skipped.Milliseconds(), Busy: busy}
	if stuck != nil {
		a.Stuck = stuck.Error()
	}
	return a
}
