package demo

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/examples/orders/shop"
	core "github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/mirror"
	"github.com/interlok-ha/interlok-ha/node"
)

// workers is the number of orders that the master processes at once.
const workers = 8

// NodeMain is the main function of the demo's child processes. It runs one instance and returns the exit
// code. The arguments are the instance's API socket, the socket that serves the source and the sink, and any
// number of KEY=VALUE settings.
//
// The child reads the commands "leave" and "drop" from stdin, and writes status lines to stdout. It exits at
// once when stdin is closed, which means that the demo has ended.
func NodeMain(args, environ []string, stdin io.Reader, stdout, stderr io.Writer) int {
	if len(args) < 2 {
		fmt.Fprintln(stderr, "demo-node: it is started by interlok-ha demo, not by hand")
		return 2
	}
	if err := runNode(args, environ, stdin, stdout, stderr); err != nil {
		fmt.Fprintln(stderr, "demo-node:", err)
		return 1
	}
	return 0
}

func runNode(args, environ []string, stdin io.Reader, stdout, stderr io.Writer) error {
	socket := args[0]
	world := args[1]
	sets := args[2:]
	s, err := config.Load(config.Source{Sets: sets, Hostname: "demo"})
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	reigns := make(chan string, 1024)
	c := &cut{reigns: reigns}
	over := make(chan struct{})
	say := &statusWriter{out: stdout}
	var n *node.Node
	log := nodeLog(stderr)
	n, err = node.New(node.Config{
		Settings: s, Environ: environ, Stderr: stderr, Log: log,
		Now: over, SocketPath: socket, Drop: c.drop, Keeper: hasKeeper,
		Work: func(ctx context.Context, m *core.Master) error {
			ctx, cancel := context.WithCancel(ctx)
			var refund sync.WaitGroup
			defer refund.Wait()
			defer cancel()
			refund.Go(func() {
				if err := runRefund(ctx, n, m.Token(), s.Name, say); err != nil && ctx.Err() == nil {
					log.Warn().Err(err).Msg("The demo's workflow has not ended in this term")
				}
			})
			return processOrders(ctx, m, s.Name, world, say)
		},
	})
	if err != nil {
		return err
	}

	lines := make(chan string)
	go func() { // may run until the process exits, because a read of stdin cannot be cancelled
		in := bufio.NewScanner(stdin)
		for in.Scan() {
			lines <- in.Text()
		}
		close(over)
	}()
	ended := make(chan error, 1)
	go func() { ended <- n.Run(ctx) }()
	ready := n.Ready()
	for {
		select {
		case <-ready:
			ready = nil
			say.line("ready", "")
		case line := <-lines:
			if line == "leave" {
				stop()
			} else if names, ok := c.order(line); ok {
				say.line("dropping", names)
			}
		case name := <-reigns:
			say.line("reigns", name)
		case err := <-ended:
			return err
		}
	}
}

// processOrders runs the order processor of examples/orders while this instance is master.
func processOrders(ctx context.Context, m *core.Master, name, world string, say *statusWriter) error {
	market, err := shop.Dial(world, world)
	if err != nil {
		return err
	}
	defer func() { _ = market.Close() }()
	w := shop.Work{
		Orders:   m.Profiler().Workflow("orders"),
		Market:   market,
		Instance: name,
		Token:    m.Token(),
		Workers:  workers,
		Attached: func() { say.json("found", findingsOf(m.InFlight())) },
		Done:     func(o shop.Outcome) { say.json("done", o) },
	}
	return w.Run(ctx)
}

// findingsOf returns what the demo reports about the orders in flight. The order processor itself does not need it.
func findingsOf(inFlight []mirror.Message) findings {
	found := findings{}
	for _, m := range inFlight {
		found[m.ID] = slices.DeleteFunc([]string{shop.Charge, shop.Ship}, func(e string) bool { return !m.Doubt(e) })
	}
	return found
}

// statusWriter sends status lines from a child process to the demo's main process.
type statusWriter struct {
	mu  sync.Mutex // one line at a time
	out io.Writer
}

func (s *statusWriter) line(verb, rest string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fmt.Fprintln(s.out, verb+" "+rest)
}

func (s *statusWriter) json(verb string, v any) {
	b, err := json.Marshal(v)
	if err == nil {
		s.line(verb, string(b))
	}
}

// nodeLog returns a logger with the console format of `interlok-ha run`, without colour.
func nodeLog(w io.Writer) zerolog.Logger {
	c := zerolog.ConsoleWriter{Out: w, NoColor: true, TimeFormat: "15:04:05.000"}
	return zerolog.New(c).Hook(zerolog.HookFunc(func(e *zerolog.Event, _ zerolog.Level, _ string) {
		e.Str(zerolog.TimestampFieldName, time.Now().Format("2006-01-02T15:04:05.000Z07:00"))
	}))
}
