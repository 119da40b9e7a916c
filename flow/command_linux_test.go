package flow_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"testing"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func TestRunInWarmStandbyWaitsForMastershipFirst(t *testing.T) {
	socket := system.SocketDir(t) + "/s"
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	requests := make(chan string, 9)
	ctx, stop := context.WithCancel(t.Context())
	server := http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == stream.GreetingPath {
			w.Header().Set(stream.LevelHeader, r.Header.Get(stream.LevelHeader))
			return
		}

		requests <- r.URL.Path + " " + os.Getenv("INTERLOK_HA_TOKEN")
		if r.URL.Path != "/v1/wait" {
			stop()
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprint(w, `{"INTERLOK_HA_TOKEN":"7"}`)
	})}
	go func() { _ = server.Serve(listener) }()
	defer server.Close()
	t.Setenv("INTERLOK_HA_SOCKET", socket)
	t.Setenv("INTERLOK_HA_INSTANCE", "a")
	t.Setenv("INTERLOK_HA_TOKEN", "")
	err = flow.Run(ctx, flow.Define("w", func(context.Context, int) (int, error) { return 0, nil }))
	if first := <-requests; err != nil || first != "/v1/wait " || <-requests != "/v1/flow/work 7" {
		t.Errorf("the first request is %s: %v", first, err)
	}
}
