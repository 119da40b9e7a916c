package life

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/interlok-ha/interlok-ha/ha"
	hainstance "github.com/interlok-ha/interlok-ha/instance"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/host/boottime"
	"github.com/interlok-ha/interlok-ha/internal/message/codec"
	"github.com/interlok-ha/interlok-ha/test/apitest"
	_ "github.com/interlok-ha/interlok-ha/witness/postgres"
)

// The test's binary is also the programs on the hosts. Their first argument selects one.
const (
	serviceVerb = "life-service"
	libraryVerb = "life-library"
	clientVerb  = "life-client"
	fenceVerb   = "life-fence"

	// journalSocket is an abstract socket, so each host has its own, and no fault of the network reaches it.
	journalSocket = "@life"
	writeTimeout  = time.Second
)

var programs = map[string]func(ctx context.Context){
	serviceVerb: func(ctx context.Context) {
		variables, _ := os.ReadFile(os.Getenv("CREDENTIALS_DIRECTORY") + "/interlok-ha") // only a unit has the file
		for line := range strings.FieldsSeq(string(variables)) {
			name, value, _ := strings.Cut(line, "=")
			_ = os.Setenv(name, strings.Trim(value, `"'`))
		}
		api := adminclient.New(os.Getenv("INTERLOK_HA_SOCKET"))
		flows := defineWorkflows()
		var serving sync.WaitGroup
		defer serving.Wait()
		serving.Go(func() { flows.serve(ctx) })
		w := worker{api: api, order: flows.start, linger: rand.N(600 * time.Millisecond)}
		w.put = func(ctx context.Context, key string, value []byte) error {
			return api.CachePut(ctx, admin.DefaultCache, key, value, false, writeTimeout)
		}
		w.work(ctx, os.Getenv("INTERLOK_HA_TOKEN"))
	},
	libraryVerb: func(ctx context.Context) {
		api := localAPI()
		var c *ha.Cluster
		joined := make(chan struct{})
		flows := defineWorkflows()
		work := func(ctx context.Context, m *hainstance.Master) error {
			<-joined
			(&worker{api: api, put: c.Put, order: flows.start}).work(ctx, m.Token())
			return nil
		}
		c, err := ha.Join(ctx, ha.Config{Work: work, Workflows: flows.all})
		if err != nil && ctx.Err() != nil {
			return
		}
		check(err)
		close(joined)
		<-c.Done()
		check(c.Close())
	},
	clientVerb: useReadme,
	fenceVerb: func(context.Context) {
		conn := must(net.Dial("unix", journalSocket))
		fmt.Fprintln(conn, int64(boottime.Now()), "fence", os.Args[2])
		must(io.ReadAll(conn)) // the test closes the connection when the machine is off
	},
}

// useReadme is the service for the manual's program, which writes no journal. It sends its puts to that program while
// the status says that it is master, so the beginning and the end of a run are not exact.
func useReadme(ctx context.Context) {
	var w worker
	term := func() string {
		ctx, cancel := context.WithTimeout(ctx, writeTimeout/2)
		defer cancel()
		s, err := localAPI().Status(ctx)
		return unless(err != nil || s.Instance.State != admin.StateMaster, "%020d-%s", s.Instance.Epoch, s.Instance.ID)
	}
	w.put = func(ctx context.Context, key string, value []byte) error {
		url := "http://" + os.Args[2] + ":8080/" + key
		answer, err := http.DefaultClient.Do(must(http.NewRequestWithContext(ctx, "PUT", url, bytes.NewReader(value))))
		if err == nil && (answer.Body.Close() != nil || answer.StatusCode != http.StatusOK) {
			return errors.New(answer.Status)
		}
		return err
	}
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		if token := term(); token != "" {
			during, end := context.WithCancel(ctx)
			go func() {
				for term() == token {
					time.Sleep(100 * time.Millisecond)
				}
				end()
			}()
			w.api = localAPI()
			w.work(during, token)
		}
	}
}

func localAPI() *adminclient.Client {
	return adminclient.New("/run" + sockets + must(os.Hostname()) + ".sock")
}

func runProgram(program func(context.Context)) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	runtime.GOMAXPROCS(1) // many hosts share few cores
	program(ctx)
}

// worker is the service. It writes to the journal that it runs, and what was acknowledged to it.
type worker struct {
	api     *adminclient.Client
	put     func(ctx context.Context, key string, value []byte) error
	order   func(ctx context.Context) // starts a run of a workflow; may be nil
	linger  time.Duration             // how long it works on after the signal to stop; a successor has to wait for that
	journal net.Conn
	own     *sync.Map // has the ids that this run is sending, with false, and those that it has just sent, with true
}

func (w *worker) say(words ...any) {
	fmt.Fprintln(w.journal, append([]any{int64(boottime.Now())}, words...)...)
}

func (w *worker) work(stop context.Context, token string) {
	w.journal = must(net.Dial("unix", journalSocket))
	defer w.journal.Close()
	w.own = new(sync.Map)
	w.say("start", token)
	ctx, cancel := context.WithCancel(context.Background())
	context.AfterFunc(stop, func() { time.AfterFunc(w.linger, cancel) })
	var all sync.WaitGroup
	repeat := func(pause time.Duration, f func(context.Context)) {
		all.Go(func() {
			for ctx.Err() == nil {
				f(ctx)
				select {
				case <-time.After(pause/2 + rand.N(pause)):
				case <-ctx.Done():
				}
			}
		})
	}
	repeat(30*time.Millisecond, func(context.Context) { w.say("beat") })
	repeat(200*time.Millisecond, func(ctx context.Context) { w.write(ctx, unique()) })
	repeat(200*time.Millisecond, w.useRegister)
	repeat(500*time.Millisecond, w.writeAndRemove)
	if w.order != nil {
		repeat(200*time.Millisecond, w.order)
	}
	if hasOrderKeys() {
		repeat(time.Second, w.disturbBoard)
	}
	senders, pause := 1, 300*time.Millisecond
	if os.Getenv("LIFE_BUSY") != "" {
		senders, pause = 4, 10*time.Millisecond
	}
	for range senders {
		repeat(pause, func(ctx context.Context) { w.send(ctx, unique()) })
	}
	repeat(time.Second, w.finishInherited)
	all.Wait()
}

func unique() string { return fmt.Sprintf("%016x", rand.Uint64()) }

func (w *worker) write(ctx context.Context, key string) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if w.put(ctx, key, []byte(key)) == nil {
		w.say("put", key)
	}
}

// useRegister reads the register, and sometimes writes a new value. Only a master's answer counts.
func (w *worker) useRegister(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	called := int64(boottime.Now())
	if item, err := w.api.CacheGet(ctx, admin.DefaultCache, "register", false); err == nil && item.Copy == nil {
		w.say("read", item.Value, called)
	}
	if value := unique(); rand.IntN(2) == 0 {
		w.say("writing", value)
		if w.put(ctx, "register", []byte(value)) == nil {
			w.say("written", value)
		}
	}
}

// send publishes a message behind the fence, unless this run has done so or is doing so. The list of messages in flight
// lags, and a finished message that begins again is a new one, of whose earlier publish no master has to know.
func (w *worker) send(ctx context.Context, id string) {
	own := w.own
	workflow := admin.Step{ID: id, Kind: admin.StepWorkflow, Step: "orders", Phase: admin.StepStarted, Once: new(false)}
	producer := admin.Step{ID: id, Kind: admin.StepProducer, Step: "publish", Phase: admin.StepStarted, Fence: true}
	switch sent, known := own.LoadOrStore(id, false); {
	case !known:
		if _, err := apitest.Report(ctx, w.api, writeTimeout, workflow, producer); err != nil {
			own.Delete(id)
			return // the message stays in flight
		}
		w.say("sent", id)
		own.Store(id, true)
		time.AfterFunc(time.Minute, func() { own.Delete(id) })
	case !sent.(bool):
		return
	}
	workflow.Phase, producer.Phase, producer.Fence = admin.StepCompleted, admin.StepCompleted, false
	// If this fails, finishInherited reports it again.
	_, _ = apitest.Report(ctx, w.api, writeTimeout, producer, workflow)
}

// finishInherited sends the messages that a predecessor or a failed attempt has left in flight.
func (w *worker) finishInherited(ctx context.Context) {
	page, _ := apitest.InFlight(ctx, w.api, admin.CacheQuery{OlderMs: 2 * writeTimeout.Milliseconds()})
	for _, e := range page.Entries {
		if e.Todo == admin.TodoWait && strings.HasPrefix(e.Key, codec.RunPrefix) {
			continue // it resumes by itself
		}
		if e.Todo == admin.TodoRepeat {
			w.say("unpublished", e.Key)
		}
		w.send(ctx, e.Key)
	}
}
