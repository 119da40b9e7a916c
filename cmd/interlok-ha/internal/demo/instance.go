package demo

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/interlok-ha/interlok-ha/examples/orders/shop"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

// keptLines is how many of an instance's last log lines are kept. They are printed if the demo fails.
const keptLines = 15

// exitWorkRemains is the exit code of an instance whose work has not returned in time.
const exitWorkRemains = 70

// instance controls the child process of one cluster member. The process can be restarted.
type instance struct {
	*board
	name    string
	binary  string
	args    []string // arguments, without the name of the binary
	client  *adminclient.Client
	onView  func(*instance, admin.Event)  // called with each API event, under board.mu
	onEnd   func(*instance)               // called if the process exits by itself, under board.mu
	onLog   func(*instance, string)       // called with each log line
	onFound func(*instance, findings)     // called with the messages found in flight, under board.mu
	onDone  func(*instance, shop.Outcome) // called with the outcome of each order, under board.mu
	onStep  func(*instance, progress)     // called with the progress of the workflow, under board.mu
	wg      sync.WaitGroup                // counts the goroutines that start has launched

	// board.mu guards the fields below.
	cmd    *exec.Cmd
	stdin  io.Closer
	orders io.Writer
	gone   chan struct{}  // closed when the process has been waited for
	up     bool           // whether the process runs and was not asked to stop
	frozen bool           // set when the demo freezes the process; cleared when it reports the stall
	woken  bool           // set from the end of a freeze until the process is a slave or has exited
	view   admin.Event    // latest event from the instance's API
	drops  string         // peers whose packets the instance has confirmed that it drops
	reigns map[string]int // number of received packets that claim mastership, by sender
	log    []string
}

// start starts the process and the goroutines that read its output. Call i.wait to wait for all of them.
func (i *instance) start(environ []string) error {
	// Remove the socket file that a killed process has left behind. On Windows the new instance cannot detect
	// that the file is stale.
	_ = os.Remove(i.client.Path())
	cmd := exec.Command(i.binary, i.args...)
	cmd.Args[0] = "interlok-ha"
	cmd.Env = environ
	cmd.SysProcAttr = childAttr()
	// If the demo dies, the system closes this pipe. The child then reads EOF and exits.
	stdin, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	// cmd.Wait would close a cmd.StderrPipe as soon as the child exits. Use os.Pipe instead, because the
	// child's helper process (the keeper) outlives it and may still log.
	outR, outW, err := os.Pipe()
	if err != nil {
		return err
	}
	logR, logW, err := os.Pipe()
	if err != nil {
		return errors.Join(err, outR.Close(), outW.Close())
	}
	cmd.Stdout = outW
	cmd.Stderr = logW
	err = cmd.Start()
	_ = outW.Close()
	_ = logW.Close()
	if err != nil {
		return errors.Join(fmt.Errorf("cannot start instance %s: %w", i.name, err), outR.Close(), logR.Close())
	}
	gone := make(chan struct{})
	i.change(func() {
		i.cmd = cmd
		i.stdin = stdin
		i.orders = stdin
		i.gone = gone
		i.up = true
		i.frozen = false
		i.view = admin.Event{}
		i.drops = ""
		i.reigns = map[string]int{}
	})
	life, end := context.WithCancel(context.Background())
	i.wg.Go(func() { i.readLog(logR) })
	i.wg.Go(func() { i.readAnswers(life, outR) })
	i.wg.Go(func() {
		_ = cmd.Wait() // the exit status is in cmd.ProcessState
		end()
		close(gone)
		i.change(func() {
			if i.cmd == cmd && i.up {
				i.up = false
				i.view = admin.Event{}
				i.onEnd(i)
			}
		})
	})
	return nil
}

func (i *instance) readLog(r io.ReadCloser) {
	defer r.Close()
	for in := bufio.NewScanner(r); in.Scan(); {
		i.onLog(i, in.Text())
		i.change(func() {
			i.log = append(i.log, in.Text())
			if len(i.log) > keptLines {
				i.log = slices.Delete(i.log, 0, 1)
			}
		})
	}
}

// readAnswers reads and handles the status lines that the child process prints on stdout.
func (i *instance) readAnswers(life context.Context, r io.ReadCloser) {
	defer r.Close()
	in := bufio.NewScanner(r)
	in.Buffer(nil, 1<<20)
	for in.Scan() {
		verb, rest, _ := strings.Cut(in.Text(), " ")
		switch verb {
		case "ready":
			i.wg.Go(func() { i.follow(life) })
		case "dropping":
			i.change(func() { i.drops = rest })
		case "found":
			var list findings
			if json.Unmarshal([]byte(rest), &list) == nil {
				i.change(func() { i.onFound(i, list) })
			}
		case "done":
			var s shop.Outcome
			if json.Unmarshal([]byte(rest), &s) == nil {
				i.change(func() { i.onDone(i, s) })
			}
		case "workflow":
			var e progress
			if json.Unmarshal([]byte(rest), &e) == nil {
				i.change(func() { i.onStep(i, e) })
			}
		case "reigns":
			i.change(func() { i.reigns[rest]++ })
		}
	}
}

// follow reads the event stream of the instance's API, and stores the latest event in i.view.
func (i *instance) follow(life context.Context) {
	for e, err := range i.client.Events(life) {
		if err != nil {
			return // the exit of the process is reported elsewhere
		}
		i.change(func() {
			if i.up {
				i.view = e
				i.onView(i, e)
			}
		})
	}
}

// signal sends one signal to the process.
func (i *instance) signal(send func(*os.Process) error) error {
	i.mu.Lock()
	cmd := i.cmd
	i.mu.Unlock()
	if err := send(cmd.Process); err != nil {
		return fmt.Errorf("cannot send a signal to instance %s: %w", i.name, err)
	}
	return nil
}

// kill kills the process and waits until it has exited.
func (i *instance) kill() {
	i.mu.Lock()
	cmd := i.cmd
	gone := i.gone
	i.mu.Unlock()
	if cmd == nil {
		return
	}
	i.change(func() {
		i.up = false
		i.view = admin.Event{}
	})
	select {
	case <-gone: // already exited; its process id may have been reused
	default:
		kill(cmd.Process)
		<-gone
	}
}

// leave asks the process to shut down gracefully, and returns a channel that is closed when it has exited.
// The request is a line on stdin, because Windows has no SIGTERM.
func (i *instance) leave() (gone <-chan struct{}) {
	i.change(func() { i.up = false })
	_, _ = fmt.Fprintln(i.orders, "leave") // fails only if the process has already exited
	return i.gone
}

// drop commands the process to drop all packets from the named peers from now on.
func (i *instance) drop(names ...string) error {
	if _, err := fmt.Fprintln(i.orders, "drop "+strings.Join(names, ",")); err != nil {
		return fmt.Errorf("cannot send a command to instance %s: %w", i.name, err)
	}
	return nil
}

// wait blocks until every process that start has launched has exited and its output has been read.
func (i *instance) wait() { i.wg.Wait() }

// settings returns the settings of the named instance, as KEY=VALUE.
func settings(dir, name, cluster string, n *network) []string {
	return append(n.settings(name),
		"failover.name="+name,
		"failover.cluster="+cluster,
		fmt.Sprintf("failover.delay=%dms", delay.Milliseconds()),
		fmt.Sprintf("failover.retries=%d", retries),
		"failover.key.file="+filepath.Join(dir, "key"),
		"failover.state.dir="+filepath.Join(dir, name),
		// There is no quorum, so a master without slaves must not begin an effect that its successor would not find.
		"failover.cache.when.alone=block",
	)
}
