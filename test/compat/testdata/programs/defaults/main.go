// This program for 0.5.0 relies on what holds without Undo and Graceful. A request's path names the handler, and its
// body the order.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

var (
	orders, audit *profiler.Step
	errDown       = errors.New("the receiver is down")
	errRejected   = profiler.Permanent(errors.New("rejected"))
)

func act[T any](ctx context.Context, name string, result T, err error) (T, error) {
	return profiler.Effect(ctx, name, "", func(context.Context, string) (T, error) {
		fmt.Println(name, profiler.ID(ctx))
		return result, err
	})
}

// receipt adds a field to its JSON, and has one that is not stored.
type receipt struct {
	Cents int
	till  string
}

func (r receipt) MarshalJSON() ([]byte, error) {
	return fmt.Appendf(nil, `{"Cents":%d,"Euros":%d}`, r.Cents, r.Cents/100), nil
}

type formerReceipt struct{ Cents, Tip int }

func ship(ctx context.Context) error {
	_, err := act(ctx, "ship", 0, nil)
	return err
}

var handlers = map[string]func(context.Context) error{
	"ship":   ship,
	"reject": func(context.Context) error { return errRejected },
	"half": func(ctx context.Context) error {
		_, _ = act(ctx, "charge", formerReceipt{500, 20}, nil)
		return errDown
	},
	"charge": func(ctx context.Context) error {
		r, err := act(ctx, "charge", receipt{500, "north"}, nil)
		if fmt.Println("receipt", r); err != nil {
			fmt.Println(act(ctx, "charge", formerReceipt{}, nil))
		}
		_, _ = act(ctx, "mail", 0, errDown)
		return errRejected
	},
	"stop": func(ctx context.Context) error {
		_, _ = profiler.Effect(ctx, "split", "", deliverInAStop)
		return ship(ctx)
	},
}

// deliverInAStop waits for a planned stop, and then tries another message ten times. The stop waits for that.
func deliverInAStop(context.Context, string) (any, error) {
	ctx, probe := context.Background(), func(context.Context) error { return errDown }
	_ = audit.Deliver(ctx, "probe", probe)
	fmt.Println("waiting for the stop")
	for errors.Is(audit.Deliver(ctx, "probe", probe), errDown) {
		time.Sleep(20 * time.Millisecond)
	}
	for range 10 {
		fmt.Println(orders.Deliver(ctx, "refused", ship))
	}
	return nil, nil
}

func main() {
	ctx := context.Background()
	p := world.Must(profiler.Connect(ctx))
	orders, audit = p.Workflow("orders"), p.Workflow("audit")
	go orders.Resume(ctx, func(ctx context.Context) error {
		fmt.Println("resumed", profiler.ID(ctx))
		return nil
	})
	http.HandleFunc("/{workflow}/{handler}", func(w http.ResponseWriter, r *http.Request) {
		id := string(world.Must(io.ReadAll(r.Body)))
		err := p.Workflow(r.PathValue("workflow")).Deliver(ctx, id, handlers[r.PathValue("handler")])
		fmt.Fprint(w, err, " ", profiler.IsPermanent(err))
	})
	world.Serve(http.DefaultServeMux)
}
