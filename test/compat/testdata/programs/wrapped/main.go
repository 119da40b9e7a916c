// This program reports its steps with Do.
package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"sync"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

var store, mail *profiler.Step

// bill stores an invoice, and mails it.
func bill(ctx context.Context, r *http.Request) error {
	invoice := "invoice-" + httphook.ID(r)
	for _, producer := range []*profiler.Step{store, mail} {
		err := producer.Do(ctx, invoice, func(context.Context) error {
			if world.Has("no-" + producer.Name()) {
				return errors.New("the receiver is down")
			}
			fmt.Println(producer.Name(), invoice)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// sendLetters sends as many mails at once as the query says.
func sendLetters(ctx context.Context, r *http.Request) error {
	errs := make([]error, world.Must(strconv.Atoi(r.FormValue("count"))))
	var sending sync.WaitGroup
	for i := range errs {
		sending.Go(func() {
			errs[i] = mail.Do(ctx, fmt.Sprint(httphook.ID(r), "-", i), func(context.Context) error {
				_, err := fmt.Println("mail a letter")
				return err
			})
		})
	}
	sending.Wait()
	return errors.Join(errs...)
}

// asWorkflow runs handle as the workflow of each request.
func asWorkflow(workflow *profiler.Step, handle func(context.Context, *http.Request) error) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		err := workflow.Do(r.Context(), httphook.ID(r), func(ctx context.Context) error { return handle(ctx, r) })
		if duplicate, ok := errors.AsType[*profiler.DuplicateError](err); ok {
			http.Error(w, fmt.Sprint("a duplicate, done: ", duplicate.Done), http.StatusConflict)
		} else if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
		}
	}
}

func main() {
	p := world.Must(profiler.Connect(context.Background()))
	store, mail = p.Producer("store", profiler.Fence()), p.Producer("mail", profiler.Fence())
	orders := p.Workflow("orders", profiler.Once())
	http.HandleFunc("/invoices", asWorkflow(orders, bill))
	http.HandleFunc("/newsletters", asWorkflow(orders, sendLetters))
	world.Serve(http.DefaultServeMux)
}
