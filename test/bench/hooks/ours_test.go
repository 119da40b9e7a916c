//go:build linux

package hooks

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/internal/delivery"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

// roles are what the test's binary does with these first arguments. The second one is the socket that sends the loads.
var roles = map[string]func(control string, args []string) error{"bench-command": command, "bench-embedded": embedded}

// settingsOfInit are those of interlok-ha init that affect the speed.
var settingsOfInit = []string{
	"failover.delay=200",
	"failover.quorum=2",
	"failover.cache.commit=disk",
	"failover.key=" + strings.Repeat("bench", 9)[:42] + "A=",
}

func (o *parcel) ID() string { return o.id }

// wrapped is examples/wrapped. For a committed end it does what the adapters do around it.
func wrapped(p *profiler.Profiler) handler {
	ship := profiler.Wrap(p.Producer("ship", profiler.Fence()), func(_ context.Context, o *parcel) error {
		o.shipped++
		return nil
	})
	handle := profiler.Wrap(p.Workflow("orders", profiler.Once()), ship)
	return func(ctx context.Context, o *parcel, l *load) error {
		var d *delivery.Delivery
		if l.Use == useCommitted {
			ctx, d = delivery.New(ctx, delivery.Source{Repeats: true, Awaits: true})
		}
		err := handle(ctx, o)
		if duplicate, ok := errors.AsType[*profiler.DuplicateError](err); ok && duplicate.Done {
			err = nil
		}
		return errors.Join(err, d.Wait(context.WithoutCancel(ctx)))
	}
}

// effects is the handler of a delivery. If n is 0, it ships the parcel outside any effect.
func effects(ctx context.Context, o *parcel, n int) (err error) {
	if n == 0 {
		o.shipped++
	}

	for i := 1; i <= n && err == nil; i++ {
		_, err = profiler.Effect(ctx, "ship", strconv.Itoa(i), func(context.Context, string) (string, error) {
			if i == n {
				o.shipped++
			}
			return "receipt-4711", nil
		})
	}
	return err
}

// delivered is the README's example.
func delivered(p *profiler.Profiler, options ...profiler.StepOption) handler {
	orders := p.Workflow("orders", options...)
	return func(ctx context.Context, o *parcel, l *load) error {
		return orders.Deliver(ctx, o.id, func(ctx context.Context) error { return effects(ctx, o, l.Effects) })
	}
}

// undone is a delivery that undoes its effects.
func undone(p *profiler.Profiler) handler {
	orders := p.Workflow("orders")
	return func(ctx context.Context, o *parcel, l *load) error {
		return orders.Deliver(ctx, o.id, func(ctx context.Context) error {
			if err := effects(ctx, o, l.Effects); err != nil {
				return err
			}
			return profiler.Undo(ctx, "recall", "", func(context.Context, string) error { return nil })
		})
	}
}

// requested passes each parcel to httphook.Middleware as a request.
func requested(p *profiler.Profiler) handler {
	caller := func(*http.Request) string { return "north" }
	once := httphook.Middleware(p.Workflow("orders"), httphook.Options{Caller: caller})
	return func(ctx context.Context, o *parcel, _ *load) error {
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, "/orders", strings.NewReader(`{"item":"kettle"}`))
		if err != nil {
			return err
		}
		r.Header.Set("Idempotency-Key", o.id)
		w := httptest.NewRecorder()
		once(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if effects(r.Context(), o, 1) == nil {
				w.WriteHeader(http.StatusCreated)
				_, _ = io.WriteString(w, `{"receipt":"receipt-4711"}`)
			}
		})).ServeHTTP(w, r)
		if w.Code != http.StatusCreated {
			return fmt.Errorf("the answer is %d: %s", w.Code, w.Body)
		}
		return nil
	}
}

// turns returns the function that plays a turn with the profiler.
func turns(p *profiler.Profiler) func(load) result {
	handlers := map[string]handler{useDeliver: delivered(p), useMiddleware: requested(p), useUndo: undone(p)}
	handlers[useRemember] = delivered(p, profiler.Remember(72*time.Hour))
	handlers[useWrap], handlers[useCommitted] = wrapped(p), wrapped(p)
	s := source{handle: func(ctx context.Context, o *parcel, l *load) error { return handlers[l.Use](ctx, o, l) }}
	return func(l load) result {
		if handlers[l.Use] != nil {
			return s.turn(l)
		}
		if l.Again { // The functions below check their own outcome.
			return result{}
		}

		play := consume
		if l.Use == useEach {
			play = split
		}
		r, err := play(p, l)
		if err != nil {
			r.Err = err.Error()
		}
		return r
	}
}

// command is a program under interlok-ha run.
func command(control string, _ []string) error {
	plugins, err := profiler.Open("failover", profiler.PluginConfig{})
	if err != nil {
		return err
	}
	p, err := profiler.New(profiler.Config{Plugins: plugins})
	if err != nil {
		return err
	}
	go func() { _ = p.Run(context.Background()) }() // it ends with the process
	return serve(control, p)
}

// embedded is a program with package ha. It takes the flags of interlok-ha run.
func embedded(control string, args []string) error {
	cfg := ha.Config{
		Log:  slog.New(slog.NewJSONHandler(os.Stderr, nil)),
		Work: func(_ context.Context, m *instance.Master) error { return serve(control, m.Profiler()) },
	}
	flags := flag.NewFlagSet("", flag.ExitOnError)
	flags.String("log-format", "", "")
	for name, prefix := range map[string]string{"name": "failover.name=", "cluster": "failover.cluster=", "set": ""} {
		flags.Func(name, "", func(value string) error {
			cfg.Set = append(cfg.Set, prefix+value)
			return nil
		})
	}
	_ = flags.Parse(args) // an error ends the process
	c, err := ha.Join(context.Background(), cfg)
	if err != nil {
		return err
	}
	<-c.Done()
	return c.Close()
}

// serve answers each load that it receives with its result.
func serve(control string, p *profiler.Profiler) error {
	conn, err := net.Dial("unix", control)
	turn := turns(p)
	for loads := json.NewDecoder(conn); err == nil; {
		var l load
		if err = loads.Decode(&l); err == nil {
			err = json.NewEncoder(conn).Encode(profiled(turn, l))
		}
	}
	return err
}

func profiled(turn func(load) result, l load) result {
	if l.Profile != "" {
		file, err := os.Create(l.Profile)
		if err == nil {
			defer func() { _ = file.Close() }()
			err = pprof.StartCPUProfile(file)
		}
		if err != nil {
			return result{Err: err.Error()}
		}
		defer pprof.StopCPUProfile()
	}
	return turn(l)
}

// cluster describes a cluster of three.
type cluster struct {
	// role is that of the master's program.
	role string
	// program is the interlok-ha to run, if it is not the one that is measured.
	program string
	// service is the program that plays the role, if it is not the test's binary.
	service string
	network
}

// start starts the cluster, and waits until both slaves are in sync.
func (cl cluster) start(t *testing.T) system {
	c := lab.New(t, slices.Concat(settingsOfInit, strings.Fields(*settings))...)
	control, err := net.ListenUnix("unix", &net.UnixAddr{Name: filepath.Join(c.Dir, "loads")})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = control.Close() }()
	var instances []int
	for _, name := range []string{"a", "b", "c"} {
		run := lab.Run{
			Name:      name,
			Program:   []string{cmp.Or(cl.program, lab.Binary()), "run"},
			Command:   []string{cmp.Or(cl.service, os.Args[0]), cl.role, control.Addr().String()},
			Prefix:    cl.near.prefix(),
			Interface: cl.near.card,
		}
		if name != "a" && cl.far != cl.near {
			run.Prefix, run.Interface, run.Set = cl.far.prefix(), cl.far.card, []string{"failover.candidate=false"}
		}
		if cl.role == "bench-embedded" {
			run.Program, run.Command = run.Command, nil
		}
		instances = append(instances, c.Run(run).PID)
	}
	master := c.Settled(time.Minute)
	master.WaitStatus("both slaves are in sync", time.Minute, func(s admin.Status) bool {
		return len(s.Cache.InSync) == 2 && s.Cache.Commit == "disk"
	})
	_ = control.SetDeadline(time.Now().Add(time.Minute)) // only a closed listener causes an error
	conn, err := control.Accept()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	loads, results := json.NewEncoder(conn), json.NewDecoder(conn)
	return system{
		processes: func() []int { return slices.Concat(instances, c.Descendants()) },
		replicated: func() uint64 {
			stats, err := admin.NewClient(c.Socket(master.Name)).CacheStats(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			return stats.Counters["bytesSent"] / uint64(len(instances)-1)
		},
		turn: func(l load) (r result) {
			if err := errors.Join(loads.Encode(l), results.Decode(&r)); err != nil {
				r.Err = "the program does not answer: " + err.Error()
			}
			return r
		},
	}
}
