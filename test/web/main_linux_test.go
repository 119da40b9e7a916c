package web

import (
	"context"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

const patience = time.Minute

var python = os.Getenv("WEB_PYTHON")

func TestMain(m *testing.M) { os.Exit(lab.Main(m, system.Wanted() && python != "")) }

// newCluster returns a cluster whose lease and stop timeout outlast the pauses of a busy machine.
func newCluster(t *testing.T, set ...string) *lab.Cluster {
	t.Helper()
	if python == "" {
		t.Skip("WEB_PYTHON is not set; run clients/python/check.sh")
	}
	t.Parallel()
	set = append(set, "failover.delay=600", "failover.retries=5", "failover.workload.stop.timeout=60000")
	return lab.New(t, set...)
}

// inCopy returns a command that runs Python in a copy of a folder, and that copy.
func inCopy(t *testing.T, c *lab.Cluster, folder, args string) (command []string, dir string) {
	t.Helper()
	dir = c.Dir + "/app"
	must(t, os.CopyFS(dir, os.DirFS(folder)))
	return append([]string{"env", "-C", dir, "no_proxy=*", python}, strings.Fields(args)...), dir
}

// request sends a request once the server listens, and returns the body of its answer, which must be a success.
func request(t *testing.T, method, url, body string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var answer []byte
	lab.Wait(t, "an answer from "+url, patience, func() bool {
		req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
		must(t, err)
		req.Close = true
		req.Header.Set("Content-Type", "application/json")
		req.Header.Set("X-Secret", secret)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return false
		}
		defer resp.Body.Close()
		if answer, err = io.ReadAll(resp.Body); resp.StatusCode/100 != 2 {
			t.Fatalf("%s answers %s: %s", url, resp.Status, answer)
		}
		return err == nil
	})
	return string(answer)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
