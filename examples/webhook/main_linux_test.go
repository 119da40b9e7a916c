package main

import (
	"errors"
	"log"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/workflow/flowapi"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// unread is the end of the first master's output that nobody reads. The variable keeps it open.
var unread *os.File

// TestMain makes the test's binary the example itself if its first argument says so.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && os.Args[1] == "example" {
		os.Args = os.Args[1:]
		if err := redirectOutput(os.Args[2]); err != nil {
			log.Fatal(err)
		}
		main()
		return
	}
	os.Exit(lab.Main(m, system.Wanted()))
}

// redirectOutput appends the output to a file. As long as that is missing, the step of a large event blocks instead.
func redirectOutput(path string) (err error) {
	os.Stdout, err = os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if errors.Is(err, os.ErrNotExist) {
		unread, os.Stdout, err = os.Pipe()
	}
	return err
}

// call sends an event as soon as a master listens, and checks the answer.
func call(t *testing.T, addr, id, event string, want int) {
	t.Helper()
	lab.Wait(t, "an answer to "+id, time.Minute, func() bool {
		request, _ := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+addr, strings.NewReader(event))
		request.Header.Set("X-GitHub-Delivery", id)
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return false
		}
		defer response.Body.Close()

		if response.StatusCode != want {
			t.Fatalf("the answer to %s is %s, want %d", id, response.Status, want)
		}
		return true
	})
}

// eventOf returns a JSON string with this many bytes.
func eventOf(size int) string { return `"` + strings.Repeat("x", size-2) + `"` }

func TestSuccessorFinishesAnAcceptedEventOnce(t *testing.T) {
	c := lab.New(t, "failover.delay=200", "failover.retries=15")
	addr := system.FreeAddr(t)
	output := t.TempDir() + "/deployed"
	for _, name := range []string{"a", "b", "c"} {
		c.Start(name, os.Args[0], "example", addr, output)
	}
	deployed := func() string {
		content, _ := os.ReadFile(output)
		return string(content)
	}

	largest := eventOf(flowapi.MaxValue)
	master := c.Settled(time.Minute)
	call(t, addr, "", "{}", http.StatusBadRequest)
	call(t, addr, "e-0", eventOf(flowapi.MaxValue+1), http.StatusBadRequest)
	call(t, addr, "e-1", largest, http.StatusAccepted)

	if err := os.WriteFile(output, nil, 0o666); err != nil {
		t.Fatal(err)
	}
	master.KillHard()
	lab.Wait(t, "the step on the successor", time.Minute, func() bool { return strings.HasSuffix(deployed(), "\n") })

	const second = `{"account":1234567890123456789}`
	call(t, addr, "e-1", largest, http.StatusAccepted)
	call(t, addr, "e-1", second, http.StatusAccepted)
	call(t, addr, "e-2", second, http.StatusAccepted)
	lab.Wait(t, "the second event", time.Minute, func() bool { return strings.Contains(deployed(), second+"\n") })

	got := strings.ReplaceAll(deployed(), largest, "LARGEST")
	if want := "events/e-1/deploy#1 LARGEST\nevents/e-2/deploy#1 " + second + "\n"; got != want {
		t.Errorf("deployed = %.500q, want %q", got, want)
	}
}
