package languages

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// queue is the queue of the guide's worker, on a Redis of its own.
type queue struct {
	t *testing.T
	// dir has the programs of testdata.
	dir string
	url string
}

func startQueue(t *testing.T, dir string) *queue {
	port := fmt.Sprint(system.FreePort(t))
	server := exec.CommandContext(t.Context(), "redis-server", "--bind", "127.0.0.1", "--port", port, "--save", "")
	server.Dir = t.TempDir()
	server.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, server.Start())
	t.Cleanup(func() { _ = server.Wait() }) // The end of the test has killed it.

	q := &queue{t: t, dir: dir, url: "redis://127.0.0.1:" + port}
	lab.Wait(t, "Redis answers", patience, func() bool {
		return exec.CommandContext(t.Context(), "redis-cli", "-u", q.url, "ping").Run() == nil
	})
	return q
}

func (q *queue) redis(words ...string) string {
	return strings.TrimSpace(lab.Do(q.t, ".", "redis-cli", append([]string{"-u", q.url}, words...)...))
}

func (q *queue) producer(words ...string) string {
	return lab.Do(q.t, q.dir, "env", append([]string{"REDIS_URL=" + q.url, "node", "queue.js"}, words...)...)
}

// add creates the queue anew, and adds a job for each of so many orders. It returns the orders.
func (q *queue) add(prefix string, count int) (orders []string) {
	for n := range count {
		orders = append(orders, fmt.Sprint(prefix, n))
	}

	q.redis("flushall")
	q.producer(append([]string{"add"}, orders...)...)
	return orders
}

// wantEnded waits for the jobs, and checks that each has ended once. An order has to complete with its receipt, and
// others describes the remaining jobs.
func (q *queue) wantEnded(orders []string, others ...string) {
	q.t.Helper()
	want := others
	for _, order := range orders {
		want = append(want, order+" completed "+receiptOf(order))
	}

	haveEnded := func() bool { return q.count("completed")+q.count("failed") >= len(want) }
	lab.Wait(q.t, "all jobs have ended", patience, haveEnded)

	got := strings.Split(strings.TrimSpace(q.producer("ended")), "\n")
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		q.t.Fatalf("the jobs have ended as:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// count returns the number of jobs that have ended in a state.
func (q *queue) count(state string) int {
	n, err := strconv.Atoi(q.redis("zcard", "bull:orders:"+state))
	must(q.t, err)
	return n
}

// switchAndKillAWorker runs the guide's worker. The jobs of both rounds have the same job.id, because each round has a
// new queue.
func switchAndKillAWorker(t *testing.T, dir string) {
	t.Parallel()
	q := startQueue(t, dir)
	p := newPartner(t)
	c, master, _ := startThree(t, p, "env", "REDIS_URL="+q.url, "node", dir+"/worker.js")
	actions := []string{"charge", "ship", "mail"}

	// The switchover has to wait for this charge, and refuses the other jobs meanwhile.
	p.slowCall("charge", "switched-0")
	orders := q.add("switched-", 120)
	lab.Wait(t, "a job has completed", patience, func() bool { return q.count("completed") > 0 })
	c.Do("switchover", "--cluster", c.Name, "--instance", master.Name)

	q.producer("add", "piano")
	q.wantEnded(orders, "piano failed we sell no pianos")
	for _, order := range orders {
		if repeated := p.repetitions(order, actions...); repeated != nil {
			t.Errorf("the switchover has repeated %q of %s", repeated, order)
		}
	}

	const trapped = "killed-20"
	master = c.Settled(patience)
	awaitShipment := p.trapCall("ship", trapped)
	orders = q.add("killed-", 60)
	awaitShipment()
	master.KillHard()

	q.wantEnded(orders)
	for _, order := range orders {
		repeated := p.repetitions(order, actions...)
		if len(repeated) > 1 || (order == trapped && !slices.Equal(repeated, []string{"ship"})) {
			t.Errorf("the kill has repeated %q of %s, want at most the call that it has interrupted", repeated, order)
		}
	}
}

// pooledHandler keeps its process alive, as a database's pool does. Its first attempt changes the data of its job, and
// then fails.
const pooledHandler = `import { Queue } from "bullmq";
const queue = new Queue("orders", { connection: { url: process.env.REDIS_URL } });

export async function fulfil({ effect }, order) {
  const receipt = await effect("charge", () => "receipt");
  if (!order.progress) {
    await (await queue.getJob("1")).updateData({ ...order, progress: "charged" });
    throw new Error("the carrier is down");
  }
  return receipt;
}
`

// stopAWorkerWithAPool checks that the guide's worker finishes a job whose data has changed, and ends at its signal.
func stopAWorkerWithAPool(t *testing.T, dir string) {
	t.Parallel()
	q := startQueue(t, dir)
	must(t, os.WriteFile(dir+"/fulfil.js", []byte(pooledHandler), 0o600))
	_, socket := startAlone(t)
	q.add("order-", 1)

	ctx, cancel := context.WithTimeout(t.Context(), 2*patience)
	defer cancel()
	worker := exec.CommandContext(ctx, "node", dir+"/worker.js")
	worker.Env = append(os.Environ(), "REDIS_URL="+q.url, "INTERLOK_HA_SOCKET="+socket)
	must(t, worker.Start())
	q.wantEnded(nil, "order-0 completed receipt")

	must(t, worker.Process.Signal(syscall.SIGTERM))
	if err := worker.Wait(); err != nil {
		t.Errorf("after SIGTERM the worker has ended with %v, want it to exit by itself", err)
	}
}
