package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/folder"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/test/bench/table/internal/turn"
)

var (
	counts = flow.Define("counts", func(ctx context.Context, steps int) (int, error) {
		return turn.Steps(steps, func(name string, fn func(context.Context) (int, error)) (int, error) {
			return flow.Step(ctx, name, fn)
		})
	})

	echoes = flow.Define("echoes", func(ctx context.Context, text string) (string, error) {
		return flow.Step(ctx, "echo", func(context.Context) (string, error) { return text, nil })
	})

	workflows = []flow.Definition{counts, echoes}
)

// library has the works that call the Go packages.
type library struct {
	ctx           context.Context
	orders, files *profiler.Step
	labelled      map[string]*profiler.Step
	// stored counts the messages of fill.
	stored int
}

func libraryWorks(ctx context.Context, p *profiler.Profiler) map[string]turn.Work {
	l := &library{
		ctx:      ctx,
		orders:   p.Workflow("orders"),
		files:    p.Workflow("files"),
		labelled: map[string]*profiler.Step{},
	}
	for _, name := range turn.OrderWorkflows {
		l.labelled[name] = p.Workflow(name)
	}

	return map[string]turn.Work{
		"deliver":        turn.Repeated(func(id string, n int) error { return l.deliver(id, n, turn.Receipt) }),
		"deliver-beside": turn.Repeated(func(id string, _ int) error { return l.deliver(id, 1, turn.Receipt) }),
		"result":         turn.WithText(func(id, text string) error { return l.deliver(id, 1, text) }),
		"wrap":           turn.Repeated(l.wrapped(p)),
		"each":           turn.Repeated(l.each),
		"middleware":     turn.WithText(l.middleware(p)),
		"file":           turn.Consumer(l.consume).Files,
		"backlog":        turn.Consumer(l.consume).Backlog,
		"produce":        turn.WithText(l.produce),
		"kafka":          l.kafka(p.Workflow("records")),
		"workflow":       turn.Repeated(func(id string, steps int) error { return run(ctx, counts, id, steps) }),
		"echo":           turn.WithText(func(id, text string) error { return run(ctx, echoes, id, text) }),
		"fill":           turn.Repeated(func(_ string, total int) error { return l.fill(total, l.store) }),

		"deliver-labelled": turn.Repeated(func(id string, _ int) error { return l.deliverLabelled(id) }),
		"fill-labelled":    turn.Repeated(func(_ string, total int) error { return l.fill(total, l.storeLabelled) }),
	}
}

// ship is a handler with so many effects.
func ship(ctx context.Context, effects int, result string) (shipped int, err error) {
	for i := 0; i < effects && err == nil; i++ {
		_, err = profiler.Effect(ctx, "ship", strconv.Itoa(i), func(context.Context, string) (string, error) {
			shipped++
			return result, nil
		})
	}
	return shipped, err
}

func shipOnce(ctx context.Context) error {
	shipped, err := ship(ctx, 1, turn.Receipt)
	return turn.Want("effects", shipped, 1, err)
}

func (l *library) deliver(id string, effects int, result string) error {
	shipped := -1
	err := l.orders.Deliver(l.ctx, id, func(ctx context.Context) (err error) {
		shipped, err = ship(ctx, effects, result)
		return err
	})
	return turn.Want("effects", shipped, effects, err)
}

type order struct {
	id               string
	parcels, shipped int
}

func (o *order) ID() string { return o.id }

func (l *library) wrapped(p *profiler.Profiler) func(id string, parcels int) error {
	send := profiler.Wrap(p.Producer("send"), func(_ context.Context, o *order) error {
		o.shipped++
		return nil
	})
	handle := profiler.Wrap(p.Workflow("wrapped", profiler.Once()), func(ctx context.Context, o *order) (err error) {
		for i := 0; i < o.parcels && err == nil; i++ {
			err = send(ctx, o)
		}
		return err
	})

	return func(id string, parcels int) error {
		o := &order{id: id, parcels: parcels}
		err := handle(l.ctx, o)
		return turn.Want("shipments", o.shipped, parcels, err)
	}
}

func (l *library) each(id string, parts int) error {
	rows := func(yield func(map[string]string, error) bool) {
		for n := 1; n <= parts; n++ {
			if !yield(map[string]string{"line": strconv.Itoa(n), "item": "kettle", "price": "24.90"}, nil) {
				return
			}
		}
	}

	var sum atomic.Int64
	post := func(_ context.Context, _ string, row map[string]string) error {
		line, err := strconv.ParseInt(row["line"], 10, 64)
		sum.Add(line)
		return err
	}

	err := l.orders.Deliver(l.ctx, id, func(ctx context.Context) error {
		return profiler.Each(ctx, "post", rows, turn.PartsAtOnce, post)
	})
	return turn.Want("the sum of the lines", int(sum.Load()), parts*(parts+1)/2, err)
}

// middleware returns an operation whose handler has one effect, and echoes the body. It crosses no network.
func (l *library) middleware(p *profiler.Profiler) func(id, body string) error {
	options := httphook.Options{Caller: func(*http.Request) string { return "north" }}
	once := httphook.Middleware(p.Workflow("requests"), options)
	handler := once(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := shipOnce(r.Context()); err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
		_, _ = io.Copy(w, r.Body) // The caller compares the response.
	}))

	return func(id, body string) error {
		r := httptest.NewRequestWithContext(l.ctx, http.MethodPost, "/orders", strings.NewReader(body))
		r.Header.Set("Idempotency-Key", id)
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		return turn.Want("the response", w.Body.String(), body, nil)
	}
}

// consume ends in the handler of one more file, because only that shows that the others are done and moved.
func (l *library) consume(dir string, count int, read func(io.Reader) error) error {
	const last = "the-last-file"
	if err := os.WriteFile(filepath.Join(dir, "in", last), []byte(dir), 0o600); err != nil {
		return err
	}

	ctx, stop := context.WithCancel(l.ctx)
	defer stop()
	handled := 0
	options := folder.Options{Dir: dir, Renamed: true}
	err := folder.Consume(ctx, l.files, options, func(ctx context.Context, file *os.File) error {
		if filepath.Base(file.Name()) == last {
			stop()
			return nil
		}
		handled++
		return errors.Join(read(file), shipOnce(ctx))
	})
	return turn.Want("files", handled, count, err)
}

func (l *library) produce(id, content string) error {
	var path string
	err := l.orders.Deliver(l.ctx, id, func(ctx context.Context) (err error) {
		path, err = folder.Produce(ctx, "invoice", filepath.Join(os.TempDir(), id),
			func(_ context.Context, w io.Writer) error {
				_, err := io.WriteString(w, content)
				return err
			})
		return err
	})
	if err != nil {
		return err
	}
	return turn.Collect(path, len(content))
}

// run starts a run of a workflow that returns its input, and waits for the result.
func run[T comparable](ctx context.Context, w *flow.Workflow[T, T], id string, input T) error {
	if err := w.Start(ctx, id, input); err != nil {
		return err
	}

	result, err := w.Wait(ctx, id)
	return turn.Want("the result", result, input, err)
}

// fill delivers messages until the cluster has had so many. The one with the highest number is the newest.
func (l *library) fill(total int, store func(n int) error) error {
	first := l.stored + 1
	if first > total {
		return nil
	}
	l.stored = total

	err := turn.Parallel(total-first, 256, func(n int) error { return store(first + n) })
	return errors.Join(err, store(total))
}

func (l *library) store(n int) error {
	if n%turn.DeclineEvery != 0 {
		return l.deliver(turn.StoredID(n), 1, turn.Receipt)
	}

	err := l.orders.Deliver(l.ctx, turn.StoredID(n), func(context.Context) error {
		return profiler.Permanent(errors.New(turn.Declined))
	})
	if profiler.IsPermanent(err) {
		return nil
	}
	return err
}
