package httphook

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/profiler"
)

func TestRequestWithoutAKeyRunsEachTime(t *testing.T) {
	unique := map[string]bool{"": true}
	s := newShop(t, Options{KeyOptional: true, MaxBody: 5}, func(w http.ResponseWriter, r *http.Request) {
		ctx := r.Context()
		note := func(_ context.Context, key string) error { unique[key] = true; return nil }
		n, err := profiler.Effect(ctx, "charge", "", func(ctx context.Context, key string) (any, error) {
			return 1, note(ctx, key)
		})
		err = errors.Join(err, profiler.Undo(ctx, "refund", "", note), note(ctx, profiler.ID(ctx)))
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintf(w, "%s %T %v", body, n, err)
	})
	answer := func(body string) string {
		w := s.post("", body)
		return fmt.Sprint(w.Code, " ", strings.TrimSpace(w.Body.String()))
	}
	equal(t, []string{answer("cheese"), answer("cheese")}, "200 cheese float64 <nil>", "200 cheese float64 <nil>")
	if len(unique) != 1+6 {
		t.Errorf("the ids and keys are %v", unique)
	}
	s.options.Caller = func(r *http.Request) string { b, _ := io.ReadAll(r.Body); return string(b) }
	for _, s.options.Key = range []func(*http.Request) string{nil, func(*http.Request) string { return "" }} {
		equal(t, []string{answer("wine"), answer(""), answer("cheese")}, "200 wine float64 <nil>",
			"401 the caller is not known", "413 the body of a request is limited to 5 bytes")
	}
}

func TestRepetitionWaitsForTheRequestInProgress(t *testing.T) {
	for want, tt := range map[string]struct {
		wait, callerStays time.Duration
		first             int
	}{
		"409 after 0s": {0, time.Hour, 201},
		"409 after 2s": {2 * time.Second, time.Hour, 201},
		"409 after 3s": {time.Minute, 3 * time.Second, 201},
		"201 after 5s": {time.Minute, time.Hour, 201},
		"202 after 5s": {time.Minute, time.Hour, 502},
	} {
		synctest.Test(t, func(t *testing.T) {
			first := newShop(t, Options{Wait: tt.wait}, func(w http.ResponseWriter, _ *http.Request) {
				time.Sleep(5 * time.Second)
				w.WriteHeader(tt.first)
			})
			second := *first
			second.handle = func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusAccepted) }
			go first.post("k", "")
			synctest.Wait()
			caller, leave := context.WithTimeout(t.Context(), tt.callerStays)
			defer leave()
			began := time.Now()
			w := second.send(second.request("k", "").WithContext(caller))
			equal(t, []string{fmt.Sprint(w.Code, " after ", time.Since(began).Truncate(time.Second))}, want)
			time.Sleep(time.Minute)
		})
	}
}

func TestErrorWritesTheOwnAnswers(t *testing.T) {
	s := newShop(t, Options{}, func(w http.ResponseWriter, r *http.Request) {
		_ = profiler.Undo(r.Context(), "refund", "", func(context.Context, string) error { return io.EOF })
		http.Error(w, "refunded", http.StatusBadRequest)
	})
	for want, write := range map[string]func(http.ResponseWriter){
		"400 503 422 ":        func(http.ResponseWriter) {},
		"400<> 503<1> 422<> ": func(w http.ResponseWriter) { fmt.Fprintf(w, "<%s>", w.Header().Get("Retry-After")) },
		"418 418 418 ":        func(w http.ResponseWriter) { w.WriteHeader(http.StatusTeapot) },
	} {
		s.options.Error = func(w http.ResponseWriter, _ *http.Request, _ int, _ string) { write(w) }
		var got strings.Builder
		for _, r := range [][2]string{{"", ""}, {"k", "cheese"}, {"k", "wine"}} {
			w := s.post(r[0], r[1])
			fmt.Fprintf(&got, "%d%s ", w.Code, w.Body)
		}
		equal(t, []string{got.String()}, want)
	}
}

func TestAnswerSaysThatAnUndoIsOwed(t *testing.T) {
	s := newShop(t, Options{}, func(w http.ResponseWriter, r *http.Request) {
		_ = profiler.Undo(r.Context(), "refund", "", func(context.Context, string) error { return io.EOF })
		w.WriteHeader(http.StatusBadRequest)
	})
	w := s.post("k", "piano")
	equal(t, []string{fmt.Sprint(w.Code, " ", w.Body)}, "503 the request is not yet fully undone; send it again\n")
}
