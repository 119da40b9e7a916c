package grpc

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"

	"github.com/interlok-ha/interlok-ha/profiler/httphook"
	"github.com/interlok-ha/interlok-ha/profiler/profilertest"
)

// BenchmarkDeliver compares the interceptor with httphook.Middleware. Each call has a new key and one effect. There is
// no network, and the cluster is in memory.
func BenchmarkDeliver(b *testing.B) {
	item := strings.Repeat("kettle ", 30)

	b.Run("gRPC", func(b *testing.B) {
		p, _ := profilertest.New(b)
		intercept := Deliver(p.Workflow("orders"), Options{Caller: account})
		var s till
		method := func(ctx context.Context, _ any) (any, error) {
			receipt, err := s.charge(ctx)
			return &testpb.SimpleResponse{Username: receipt}, err
		}

		with64Callers(b, func(key string) bool {
			ctx := metadata.NewIncomingContext(b.Context(), metadata.Pairs("account", "ann", "idempotency-key", key))
			request := &testpb.SimpleRequest{ResponseSize: 1, Payload: &testpb.Payload{Body: []byte(item)}}
			_, err := intercept(ctx, request, orderInfo, method)
			return err == nil
		})
	})

	b.Run("HTTP", func(b *testing.B) {
		p, _ := profilertest.New(b)
		caller := func(r *http.Request) string { return r.Header.Get("Account") }
		once := httphook.Middleware(p.Workflow("orders"), httphook.Options{Caller: caller})
		var s till
		handler := once(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.WriteString(w, must(s.charge(r.Context())))
		}))

		with64Callers(b, func(key string) bool {
			r := must(http.NewRequestWithContext(b.Context(), http.MethodPost, "/orders", strings.NewReader(item)))
			r.Header = http.Header{"Account": {"ann"}, "Idempotency-Key": {key}}
			w := httptest.NewRecorder()
			handler.ServeHTTP(w, r)
			return w.Code == http.StatusOK
		})
	})
}

func with64Callers(b *testing.B, call func(key string) (ok bool)) {
	b.ReportAllocs()
	b.ResetTimer()

	var last atomic.Int64
	var callers sync.WaitGroup
	for range 64 {
		callers.Go(func() {
			for n := last.Add(1); n <= int64(b.N); n = last.Add(1) {
				if !call(strconv.FormatInt(n, 10)) {
					b.Errorf("call %d has failed", n)
					return
				}
			}
		})
	}
	callers.Wait()
	b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "calls/s")
}
