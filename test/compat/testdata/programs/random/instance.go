package main

import (
	"context"
	"encoding/json"
	"flag"
	"net"
	"net/http"
	"os/signal"
	"slices"
	"syscall"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/ha"
	"github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

var (
	socket = flag.String("socket", "", "the socket of the instance")
	// embedded has the flags of `interlok-ha run`. With them, the program is its own instance.
	embedded ha.Config
)

func init() {
	flag.String("log-format", "", "it has no effect")
	flag.StringVar(&embedded.Name, "name", "", "the name of the embedded instance")
	flag.StringVar(&embedded.Cluster, "cluster", "", "its cluster")
	flag.Func("set", "one of its settings", func(setting string) error {
		embedded.Set = append(embedded.Set, setting)
		return nil
	})
}

func isEmbedded() bool { return embedded.Name != "" }

func playOnInstance() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	play := playTerm
	switch {
	case *fullCache:
		play = playFullCache
	case *fullRestart:
		play = playFullRestart
	case *withRuns:
		play = playRuns
	case *outage:
		play = playOutage
	}

	if !isEmbedded() {
		play(ctx, world.Must(profiler.Connect(ctx)))
		return
	}
	embedded.Work = func(ctx context.Context, m *instance.Master) error {
		play(ctx, m.Profiler())
		return ctx.Err()
	}
	<-world.Must(ha.Join(ctx, embedded)).Done()
}

// messageList is a page of the instance's list of messages.
type messageList struct {
	Messages []admin.Message
	Matches  int
}

func listMessages(query string) (list messageList) {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", *socket) }
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
	response := world.Must(client.Get("http://localhost/v1/messages?" + query))
	defer response.Body.Close()

	err := json.NewDecoder(response.Body).Decode(&list)
	if err != nil || response.StatusCode != http.StatusOK {
		panic("the list of messages for " + query + " cannot be read: " + response.Status)
	}
	return list
}

func hasOrdersInFlight() bool {
	isOpen := func(m admin.Message) bool { return m.Workflow == "orders" && m.InFlight }
	return slices.ContainsFunc(listMessages("limit=1000").Messages, isOpen)
}
