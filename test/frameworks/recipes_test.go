package frameworks

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// The files recipes_*_test.go test the code from the manual's section "GraphQL, JSON-RPC and Connect" against the real
// libraries. This file has their shared helpers.

// decodeJSON keeps each number as it is written, because float64 would round a large id.
func decodeJSON(body []byte, into any) error {
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.UseNumber()
	return decoder.Decode(into)
}

var (
	errDown     = errors.New("the receiver is down")
	errDeclined = errors.New("the card is declined")
)

// backOffice is the bank, the address book and the carrier behind a recipe's server.
type backOffice struct {
	// mu guards the fields below.
	mu sync.Mutex
	// failsOnce lists the calls that fail the next time, and received has the effects that have succeeded.
	failsOnce, received []string
	// orders counts the calls of fulfil.
	orders int
}

// fulfil charges, looks an address up, and ships. The lookup runs outside any effect.
// The bank declines the charge if the item is a piano.
func (o *backOffice) fulfil(ctx context.Context, item string) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.orders++

	if err := o.act(ctx, "charge", item); err != nil {
		return err
	}
	if err := o.call("look up " + item); err != nil {
		return err
	}
	return o.act(ctx, "ship", item)
}

// act runs an effect that returns an amount in cents, as a real bank would.
func (o *backOffice) act(ctx context.Context, name, item string) error {
	_, err := profiler.Effect(ctx, name, item, func(context.Context, string) (cents int, _ error) {
		if item == "piano" {
			return 0, profiler.Permanent(errDeclined)
		}
		if err := o.call(name + " " + item); err != nil {
			return 0, err
		}

		o.received = append(o.received, name+" "+item)
		return 3000, nil
	})
	return err
}

func (o *backOffice) call(name string) error {
	i := slices.Index(o.failsOnce, name)
	if i < 0 {
		return nil
	}

	o.failsOnce = slices.Delete(o.failsOnce, i, i+1)
	return errDown
}

func (o *backOffice) want(t *testing.T, orders int, received ...string) {
	t.Helper()
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.orders != orders || !slices.Equal(o.received, received) {
		t.Errorf("%d orders have caused %q, want %d and %q", o.orders, o.received, orders, received)
	}
}

// protect puts a handler under the middleware with the options of a recipe.
func protect(t *testing.T, options httphook.Options, handler http.Handler) http.Handler {
	p, _ := profilertest.New(t)
	options.Caller = func(*http.Request) string { return "ann" }
	return httphook.Middleware(p.Workflow("orders"), options)(handler)
}

// wantAnswer posts JSON with the key o-17, and checks the status and a part of the response's body.
func wantAnswer(t *testing.T, handler http.Handler, body string, status int, part string) {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), http.MethodPost, "/api", strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Idempotency-Key", "o-17")

	w := httptest.NewRecorder()
	handler.ServeHTTP(w, r)
	if got, _ := io.ReadAll(w.Body); w.Code != status || !bytes.Contains(got, []byte(part)) {
		t.Errorf("%s gets %d %s, want %d with %s", body, w.Code, got, status, part)
	}
}

func TestManualQuotesTheRecipes(t *testing.T) {
	page, err := os.ReadFile("../../docs/reference/middleware.md")
	if err != nil {
		t.Fatal(err)
	}

	var recipes []byte
	names, _ := filepath.Glob("recipes*_test.go") // The pattern is valid.
	for _, name := range names {
		source, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		recipes = append(recipes, source...)
	}

	blocks := regexp.MustCompile("(?s)```go\n(.*?)```").FindAllSubmatch(page, -1)
	if len(blocks) == 0 {
		t.Error("the page has no recipe")
	}
	for _, block := range blocks {
		if !bytes.Contains(recipes, block[1]) {
			t.Errorf("no recipe has this part of the page:\n%s", block[1])
		}
	}
}
