package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

// postToEngine calls a route under /v1/flow, and returns the body of the answer. Package flow cannot start a child
// without its parent, and the internal clients differ between releases.
func postToEngine(route, body string) io.ReadCloser {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", os.Getenv("INTERLOK_HA_SOCKET"))
	}
	client := http.Client{Transport: &http.Transport{DialContext: dial}, Timeout: time.Minute}

	req := world.Must(http.NewRequest(http.MethodPost, "http://instance/v1/flow/"+route, strings.NewReader(body)))
	resp := world.Must(client.Do(req))
	if resp.StatusCode != http.StatusOK {
		world.Must(0, fmt.Errorf("%s: %s", resp.Status, world.Must(io.ReadAll(resp.Body))))
	}
	return resp.Body
}

// startChild starts a run of the workflow "board" as a child, with an order key.
func startChild(id string) {
	postToEngine("start", fmt.Sprintf(`{"workflow": "board", "id": %q, "orderKey": "part", "child": true}`, id)).Close()
}

// completeBoards keeps the workflow "board" in order. It completes the first n runs, and prints their ids.
func completeBoards(n int) {
	body := postToEngine("work", `{"workflows": [{"name": "board", "ordered": true}]}`)
	defer body.Close()

	for tasks := json.NewDecoder(body); n > 0; {
		var task struct{ Type, ID, Attempt string }
		if err := tasks.Decode(&task); err != nil {
			fmt.Println(err)
			return
		}

		if task.Type == "run" {
			fmt.Println(task.ID)
			postToEngine("report", fmt.Sprintf(`{"attempt": %q, "op": "complete"}`, task.Attempt)).Close()
			n--
		}
	}
}
