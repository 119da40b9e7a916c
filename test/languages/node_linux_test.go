package languages

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/release"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

// guideBlocks returns the guide's blocks of code in a language, without their indentation.
func guideBlocks(t *testing.T, language string) (blocks []string) {
	block := regexp.MustCompile("(?s)( *)```" + language + "(\n.*?)```")
	for _, m := range block.FindAllStringSubmatch(read(t, "../../docs/any-language.md"), -1) {
		blocks = append(blocks, strings.ReplaceAll(m[2], "\n"+m[1], "\n")[1:])
	}
	return blocks
}

// installGuide makes the guide's project outside the checkout, with the package as `make package` builds it.
func installGuide(t *testing.T) (project string) {
	home := t.TempDir()
	dist := filepath.Join(home, "interlok-ha", "dist")
	lab.Do(t, ".", "bash", "../../clients/node/build.sh", dist)
	if _, err := os.Stat(filepath.Join(dist, "interlok-ha-"+release.Version+".tgz")); err != nil {
		t.Fatalf("the package lacks the version of the release: %v", err)
	}

	project = filepath.Join(home, "shop")
	must(t, os.Mkdir(project, 0o700))
	commands := guideBlocks(t, "sh")
	install := strings.ReplaceAll(commands[0], "$HOME", home) + commands[3]
	lab.Do(t, project, "env", "npm_config_audit=false", "npm_config_prefer_offline=true", "sh", "-ec", install)

	for i, name := range []string{"partner.js", "fulfil.js", "shop.js", "worker.js", "fulfil.test.js"} {
		must(t, os.WriteFile(filepath.Join(project, name), []byte(guideBlocks(t, "js")[i]), 0o600))
	}
	return project
}

// variant returns a folder inside the project with its programs, and the files of testdata.
func variant(t *testing.T, project string) string {
	dir, err := os.MkdirTemp(project, "variant")
	must(t, err)
	must(t, os.CopyFS(dir, os.DirFS("testdata")))
	lab.Do(t, project, "cp", "shop.js", "fulfil.js", "worker.js", dir)
	return dir
}

func TestNode(t *testing.T) {
	system.Test(t)
	t.Parallel()
	project := installGuide(t)

	t.Run("guide", func(t *testing.T) { followGuide(t, project) })
	t.Run("load", func(t *testing.T) { switchAndKillUnderLoad(t, variant(t, project)) })
	t.Run("evicted receipt", func(t *testing.T) { repeatAnEvictedOrder(t, project) })
	t.Run("unit test", func(t *testing.T) { runUnitTest(t, project) })
	t.Run("queue", func(t *testing.T) { switchAndKillAWorker(t, variant(t, project)) })
	t.Run("queue with a pool", func(t *testing.T) { stopAWorkerWithAPool(t, variant(t, project)) })
	t.Run("outcomes", func(t *testing.T) { compareOutcomes(t, variant(t, project)) })
	t.Run("beside Go", func(t *testing.T) { shareOrdersWithGo(t, variant(t, project)) })
	t.Run("beside the release", func(t *testing.T) { shareOrdersWithRelease(t, variant(t, project)) })
}

func TestNodePackage(t *testing.T) {
	system.Test(t)
	t.Parallel()
	_, socket := startAlone(t)
	lab.Do(t, "../../clients/node", "env", "INTERLOK_HA_SOCKET="+socket, "node", "--test", "--test-timeout=60000")
}

// followGuide runs the guide's service, and compares the output of each of its commands.
func followGuide(t *testing.T, project string) {
	t.Parallel()
	c := lab.New(t, lease...)
	port := fmt.Sprint("PORT=", system.FreePort(t))
	c.Run(lab.Run{Name: "a", Command: []string{"node", project + "/shop.js"}, Env: []string{port}})
	c.Settled(patience)

	script, want := guideBlocks(t, "sh")[2], ""
	for line := range strings.Lines(strings.Join(guideBlocks(t, "console"), "")) {
		if command, isCommand := strings.CutPrefix(line, "$ "); isCommand {
			script += command
		} else {
			want += regexp.MustCompile(" ?… ?").ReplaceAllString(regexp.QuoteMeta(line), ".*")
		}
	}

	path := "PATH=" + filepath.Dir(lab.Binary()) + ":" + os.Getenv("PATH")
	socket := "INTERLOK_HA_SOCKET=" + c.Socket("a")
	got := lab.Do(t, project, "env", port, path, socket, "no_proxy=*", "bash", "-ec", script)
	if !regexp.MustCompile("(?s)" + strings.TrimSpace(want)).MatchString(got) {
		t.Errorf("the guide's commands print:\n%s\nwant:\n%s", got, want)
	}
}

// repeatAnEvictedOrder checks the guide's answer for an order of which the cluster remembers only the id.
func repeatAnEvictedOrder(t *testing.T, project string) {
	t.Parallel()
	const entries = 100
	c := lab.New(t, append([]string{fmt.Sprint("failover.cache.max.entries=", entries)}, lease...)...)
	port := system.FreePort(t)
	c.Run(lab.Run{Name: "a", Command: []string{"node", project + "/shop.js"}, Env: []string{fmt.Sprint("PORT=", port)}})

	url := fmt.Sprintf("http://127.0.0.1:%d/orders", port)
	for n := range 2 * entries {
		place(t, url, fmt.Sprint("o-", n), `{"item":"kettle"}`)
	}

	got := lab.Do(t, ".", "curl", "-si", "--noproxy", "*", "-H", "Account: ann", "-H", "Idempotency-Key: o-0",
		"--json", `{"item":"kettle"}`, url)
	for _, want := range []string{"HTTP/1.1 208", "idempotent-replayed-body: omitted"} {
		if !strings.Contains(got, want) {
			t.Errorf("the response to the repeated order lacks %q:\n%s", want, got)
		}
	}
}

// runUnitTest runs the guide's unit test, which has no instance.
func runUnitTest(t *testing.T, project string) {
	t.Parallel()
	got := lab.Do(t, project, "env", "-u", "INTERLOK_HA_SOCKET", "node", "--test", "--test-reporter=tap")
	if !strings.Contains(got, "ok 1 - an order that is already charged") {
		t.Errorf("the guide's test has not run:\n%s", got)
	}
}

// load places 100 orders a second, and checks their receipts.
type load struct {
	t        *testing.T
	url      string
	prefix   string
	accepted atomic.Int32
}

// around runs the load from a second before a fault until a second after it, and returns the orders.
func (l *load) around(fault func()) (orders []string) {
	l.place(l.prefix + "first") // The service is up.

	var callers sync.WaitGroup
	ctx, stop := context.WithCancel(l.t.Context())
	defer callers.Wait()
	defer stop()

	callers.Go(func() {
		for tick := time.Tick(10 * time.Millisecond); ctx.Err() == nil; <-tick {
			order := fmt.Sprint(l.prefix, len(orders))
			orders = append(orders, order)
			callers.Go(func() { l.place(order) })
		}
	})

	l.awaitHundred()
	fault()
	l.awaitHundred()
	stop()
	callers.Wait()
	return orders
}

func (l *load) awaitHundred() {
	goal := l.accepted.Load() + 100
	lab.Wait(l.t, "a hundred further orders are accepted", patience, func() bool { return l.accepted.Load() >= goal })
}

func (l *load) place(order string) {
	want, _ := json.Marshal(map[string]string{"receipt": receiptOf(order)})
	if got := place(l.t, l.url, order, `{"item":"`+order+`"}`); got != string(want) {
		l.t.Errorf("the response to %s is %s, want %s", order, got, want)
	}
	l.accepted.Add(1)
}

func switchAndKillUnderLoad(t *testing.T, dir string) {
	t.Parallel()
	p := newPartner(t)
	c, master, url := startThree(t, p, "node", dir+"/shop.js")
	actions := []string{"charge", "ship", "mail"}

	before := (&load{t: t, url: url, prefix: "switched-"}).around(func() {
		c.Do("switchover", "--cluster", c.Name, "--instance", master.Name, "--no-wait")
	})
	for _, order := range before {
		if repeated := p.repetitions(order, actions...); repeated != nil {
			t.Errorf("the switchover has repeated %q of %s", repeated, order)
		}
	}

	// At least the shipment of this order is in progress at the kill.
	const trapped = "killed-150"
	master = c.Settled(patience)
	awaitShipment := p.trapCall("ship", trapped)
	after := (&load{t: t, url: url, prefix: "killed-"}).around(func() {
		awaitShipment()
		master.KillHard()
	})

	interrupted := 0
	for _, order := range after {
		repeated := p.repetitions(order, actions...)
		interrupted += len(repeated)
		if len(repeated) > 1 || (order == trapped && !slices.Equal(repeated, []string{"ship"})) {
			t.Errorf("the kill has repeated %q of %s, want at most the call that it has interrupted", repeated, order)
		}
	}
	t.Logf("%d orders around the switchover, and %d around the kill with %d repeated calls",
		len(before), len(after), interrupted)

	// The cache has a done message for each order, and nothing else. Each load has one order ahead of its list.
	client := adminclient.New(c.Socket(c.Settled(patience).Name))
	done, err := client.Messages(t.Context(), admin.MessageQuery{State: "done", Limit: 1})
	must(t, err)
	status, err := client.Status(t.Context())
	must(t, err)
	if want := len(before) + len(after) + 2; done.Matches != want || status.Cache.Entries != want {
		t.Errorf("the cache has %d entries and %d done messages, want %d", status.Cache.Entries, done.Matches, want)
	}
}

// orderCommand is the first argument with which the test's program calls deliverInGo.
const orderCommand = "order"

// deliverInGo does what testdata/order.js does.
func deliverInGo(id, shipment string) error {
	p, err := profiler.Connect(context.Background())
	if err != nil {
		return err
	}

	type receipt struct {
		By    string `json:"by"`
		Cents int    `json:"cents"`
	}
	return p.Workflow("orders").Deliver(context.Background(), id, func(ctx context.Context) error {
		charge := func(context.Context, string) (receipt, error) { return receipt{"go", 1250}, nil }
		paid, err := profiler.Effect(ctx, "charge", "", charge)
		if err != nil {
			return err
		}

		_, err = profiler.Effect(ctx, "ship", "7", func(_ context.Context, key string) (any, error) {
			fmt.Println("ship", paid.By, paid.Cents, key)
			if shipment == "fails" {
				return nil, errors.New("the carrier is down")
			}
			return nil, nil
		})
		return err
	})
}

func shareOrdersWithGo(t *testing.T, dir string) {
	t.Parallel()
	self, err := os.Executable()
	must(t, err)
	shareOrders(t, dir, "go", self, orderCommand)
}

// shareOrdersWithRelease takes order.js and the source of the package from the latest release.
func shareOrdersWithRelease(t *testing.T, dir string) {
	t.Parallel()
	latest := strings.TrimSpace(read(t, "../compat/testdata/latest"))
	old := t.TempDir()
	lab.Do(t, "../..", "git", "archive", "-o", old+"/old.tar", latest, "clients/node/src", "test/languages/testdata")
	lab.Do(t, old, "tar", "-xf", "old.tar")

	// A program inside a package can import that package by its name.
	const manifest = `{"name": "interlok-ha", "type": "module", "exports": "./clients/node/src/index.ts"}`
	must(t, os.WriteFile(old+"/package.json", []byte(manifest), 0o600))
	shareOrders(t, dir, "node", "node", old+"/test/languages/testdata/order.js")
}

// shareOrders lets today's order.js finish an order that another program has begun, and the reverse. other is the name
// in that program's receipts.
func shareOrders(t *testing.T, dir, other string, command ...string) {
	_, socket := startAlone(t)

	// The programs find their instance as units of systemd do.
	must(t, os.WriteFile(dir+"/interlok-ha", []byte("INTERLOK_HA_CLUSTER=x\nINTERLOK_HA_SOCKET="+socket+"\n"), 0o600))

	programs := map[string][]string{other: command, "today": {"node", "order.js"}}
	run := func(author, id, shipment string) string {
		env := []string{"CREDENTIALS_DIRECTORY=" + dir, "AUTHOR=" + author}
		words := slices.Concat(env, programs[author], []string{id, shipment})
		return strings.TrimSpace(lab.Do(t, dir, "env", words...))
	}

	for first, second := range map[string]string{other: "today", "today": other} {
		id := "begun-by-" + first
		shipment, failure, _ := strings.Cut(run(first, id, "fails"), "\n")
		if !strings.HasPrefix(shipment, "ship "+first+" 1250 ") || failure != "the carrier is down" {
			t.Fatalf("%s prints %q and %q, want its shipment and its failure", first, shipment, failure)
		}

		if got := run(second, id, "works"); got != shipment {
			t.Errorf("%s prints %q, want the receipt and the key of %s: %q", second, got, first, shipment)
		}
		if got := run(first, id, "works"); got != "" {
			t.Errorf("%s prints %q for an order that %s has finished, want nothing", first, got, second)
		}
	}
}
