// This program reports its steps with Begin and Do, under httphook.Handler, which only the release has.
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

var stock, store, mail *profiler.Step

func inStock(ctx context.Context) bool {
	ctx, span := stock.Begin(ctx, "")
	defer span.End(nil)
	return world.WaitWhile(ctx, "no-stock") == nil
}

func book(w http.ResponseWriter, r *http.Request) {
	fmt.Println("waiting", httphook.ID(r))
	if inStock(r.Context()) {
		fmt.Println("booked", httphook.ID(r))
		w.WriteHeader(http.StatusCreated)
	}
}

// confirm writes no status, and sends its mail even if the caller has left.
func confirm(w http.ResponseWriter, r *http.Request) {
	fmt.Println("waiting", httphook.ID(r))
	inStock(r.Context())
	err := mail.Do(context.WithoutCancel(r.Context()), "", func(context.Context) error {
		_, err := fmt.Println("confirmed", httphook.ID(r))
		return err
	})
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
	}
}

// bill stores an invoice, and mails it.
func bill(w http.ResponseWriter, r *http.Request) {
	invoice := "invoice-" + httphook.ID(r)
	for _, producer := range []*profiler.Step{store, mail} {
		err := producer.Do(r.Context(), invoice, func(context.Context) error {
			if world.Has("no-" + producer.Name()) {
				return errors.New("the receiver is down")
			}
			fmt.Println(producer.Name(), invoice)
			return nil
		})
		if err != nil {
			http.Error(w, err.Error(), http.StatusBadGateway)
			return
		}
	}
}

// sendLetters sends as many mails at once as the query says.
func sendLetters(w http.ResponseWriter, r *http.Request) {
	errs := make([]error, world.Must(strconv.Atoi(r.FormValue("count"))))
	var sending sync.WaitGroup
	for i := range errs {
		sending.Go(func() {
			errs[i] = mail.Do(r.Context(), fmt.Sprint(httphook.ID(r), "-", i), func(context.Context) error {
				_, err := fmt.Println("mail a letter")
				return err
			})
		})
	}
	sending.Wait()
	if err := errors.Join(errs...); err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
	}
}

func main() {
	plugins := world.Must(profiler.Open("failover", profiler.PluginConfig{}))
	p := world.Must(profiler.New(profiler.Config{Plugins: plugins}))
	go p.Run(context.Background())
	stock, store, mail = p.Service("stock"), p.Producer("store", profiler.Fence()), p.Producer("mail", profiler.Fence())
	http.HandleFunc("/bookings", book)
	http.HandleFunc("/confirmations", confirm)
	http.HandleFunc("/invoices", bill)
	http.HandleFunc("/newsletters", sendLetters)
	world.Serve(httphook.Handler(p.Workflow("orders", profiler.Once()), nil, http.DefaultServeMux))
}
