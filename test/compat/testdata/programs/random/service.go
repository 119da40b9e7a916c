package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
)

// options says which features a program uses.
type options struct{ Graceful, Remember, Resume, Middleware bool }

// service is the program during one term.
type service struct {
	options
	seed int
	out  io.Writer
	// orders gets the messages of the source, and letters those that handlers deliver.
	orders, letters *profiler.Step
	// mishaps lists what can happen at a receiver; see delivery.receive.
	mishaps string
	// takeover deposes the master. It is nil on a real instance.
	takeover func()
}

func newService(p *profiler.Profiler, seed int, o options, out io.Writer) *service {
	if *only050 {
		o.Graceful, o.Remember = false, false
	}
	var list []profiler.StepOption
	if o.Graceful {
		list = append(list, graceful())
	}
	if o.Remember {
		list = append(list, remember(time.Hour))
	}
	return &service{
		options: o,
		seed:    seed,
		out:     out,
		orders:  p.Workflow("orders", list...),
		letters: p.Workflow("letters", list...),
		mishaps: "failure failure failure refusal refusal refusal panic",
	}
}

func (s *service) stepOf(id string) *profiler.Step {
	if strings.Contains(id, "/") {
		return s.letters
	}
	return s.orders
}

// send passes the message to a handler as the program's source does, and prints the answer.
func (d delivery) send(ctx context.Context, handler func(context.Context) error) {
	d.print("it is sent in %s, with %+v", d.round, d.options)
	_ = d.survive(func() error {
		if d.Middleware {
			d.post(ctx, handler)
		} else {
			d.print("Deliver returns %s", describe(d.orders.Deliver(ctx, d.id, handler)))
		}
		return nil
	})
}

func (d delivery) post(ctx context.Context, handler func(context.Context) error) {
	serve := func(w http.ResponseWriter, r *http.Request) {
		status := http.StatusInternalServerError
		switch err := handler(r.Context()); {
		case err == nil:
			status = http.StatusCreated
		case errors.Is(err, errDeclined), profiler.IsPermanent(err):
			status = []int{400, 401, 402, 404, 409, 429}[d.dice("status").IntN(6)]
		}
		w.Header().Set("Round", d.round)
		w.WriteHeader(status)
		fmt.Fprint(w, "the answer of ", d.round)
	}
	body := "kettle"
	if d.dice("body").oneIn(20) {
		body = "spoon"
	}
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "POST", "/orders", strings.NewReader(body))
	r.Header.Set("Idempotency-Key", d.id)
	o := httphook.Options{Caller: func(*http.Request) string { return "ann" }}
	httphook.Middleware(d.orders, o)(http.HandlerFunc(serve)).ServeHTTP(w, r)
	if w.Header().Get("Round") == "" { // The middleware's own texts may improve.
		w.Body.Reset()
	}
	d.print("the response is %d %v %q", w.Code, w.Header(), w.Body)
}
