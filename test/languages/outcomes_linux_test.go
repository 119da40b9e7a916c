package languages

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/message/record"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// This file runs the table of outcomes, which has the rules of docs/reference/deliver.md, against Go and Node.js.

// TestEachSectionHasRulesOrIsOnlyForGo also checks that the guide names each difference between the languages.
func TestEachSectionHasRulesOrIsOnlyForGo(t *testing.T) {
	_, onlyGo, _ := strings.Cut(read(t, "../../docs/any-language.md"), "\n## What these hooks leave out\n")
	isShown := map[string]bool{"planned-stops": len(stopRules) > 0}
	for _, r := range rules {
		isShown[r.section] = true
		if !strings.Contains(onlyGo, r.onlyGo) {
			t.Errorf("the guide's list of what only Go has lacks %q, for the rule %q", r.onlyGo, r.name)
		}
	}

	headings := regexp.MustCompile(`(?m)^## (.*)`)
	for _, heading := range headings.FindAllStringSubmatch(read(t, "../../docs/reference/deliver.md"), -1) {
		anchor := strings.ToLower(strings.ReplaceAll(heading[1], " ", "-"))
		if !isShown[anchor] && !strings.Contains(onlyGo, "deliver.md#"+anchor+")") {
			t.Errorf("the section %q has no rule in the table, and no link in the guide's list", heading[1])
		}
	}
}

// compareOutcomes runs the table against both languages. dir has the files of testdata, and the package.
func compareOutcomes(t *testing.T, dir string) {
	t.Parallel()
	self, err := os.Executable()
	must(t, err)

	commands := map[string][]string{"go": {self, scriptsCommand}, "node": {"node", dir + "/outcomes.js"}}
	for language, command := range commands {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			d := startDoor(t, language, command)
			for i, r := range rules {
				t.Run(r.name, func(t *testing.T) { r.show(d.newTrial(t, r, fmt.Sprint("rule-", i, "-"))) })
			}
			t.Run("planned stop", d.showStopRules)
		})
	}
}

// door is an instance whose service carries out scripts in one language.
type door struct {
	language string
	cluster  *lab.Cluster
	instance *lab.Instance
	url      string

	// beforeStop counts the rules that are not ready for the planned stop. stopping is closed when that has begun.
	beforeStop sync.WaitGroup
	stopping   chan struct{}
}

func startDoor(t *testing.T, language string, command []string) *door {
	address := fmt.Sprint("127.0.0.1:", system.FreePort(t))
	_, port, _ := net.SplitHostPort(address)

	// The stop timeout exceeds the test's patience, so that a delayed stop fails the test.
	c := lab.New(t, append([]string{"failover.workload.stop.timeout=120000"}, lease...)...)
	instance := c.Run(lab.Run{Name: "a", Command: command, Env: []string{"PORT=" + port, "no_proxy=*"}})
	lab.Wait(t, "the service listens", patience, func() bool {
		conn, err := net.Dial("tcp", address)
		return err == nil && conn.Close() == nil
	})
	return &door{language: language, cluster: c, instance: instance, url: "http://" + address}
}

// showStopRules shows all of stopRules at once, and ends the instance.
func (d *door) showStopRules(t *testing.T) {
	d.stopping = make(chan struct{})
	d.beforeStop.Add(len(stopRules) + 1)

	var trials sync.WaitGroup
	for i, r := range stopRules {
		trials.Go(func() { r.show(d.newTrial(t, r, fmt.Sprint("stop-", i, "-"))) })
	}

	// A slow effect keeps the signal back, so that an answer which comes too early is seen as such.
	slow := meanwhile(func(r *trial) {
		r.awaitStop()
		time.Sleep(2 * time.Second)
	})
	trials.Go(func() { d.newTrial(t, rule{name: "slow"}, "slow").deliver(effect("slow", slow)).want(done, "slow") })

	d.beforeStop.Wait()
	d.instance.Signal(syscall.SIGTERM)
	func() {
		defer close(d.stopping)
		lab.Wait(t, "the instance refuses messages", patience, d.refusesMessages)
	}()

	defer trials.Wait()
	if code := d.instance.Exit(patience); code != 0 {
		t.Errorf("the instance exits with %d, want 0", code)
	}
}

// refusesMessages reports whether the instance refuses a message that has failed before.
func (d *door) refusesMessages() bool {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", d.cluster.Socket("a"))
	}
	client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	attempt := fmt.Sprint(time.Now().UnixNano())

	post := func(path, fields string) (status int) {
		body := strings.NewReader(fmt.Sprintf(`{"attempt":%q,%s}`, attempt, fields))
		response, err := client.Post("http://instance"+path, "application/json", body)
		if err != nil {
			return 0
		}
		defer response.Body.Close()
		return response.StatusCode
	}

	defer post(admin.DeliveriesEnd, `"outcome":"failed"`)
	return post(admin.DeliveriesBegin, `"workflow":"probe","id":"probe"`) == http.StatusServiceUnavailable
}

// trial shows one rule in one language.
type trial struct {
	*door
	t            *testing.T
	rule         rule
	workflow, id string
	deliveries   atomic.Int32
}

func (d *door) newTrial(t *testing.T, r rule, name string) *trial {
	return &trial{door: d, t: t, rule: r, workflow: name + "orders", id: name + "17"}
}

func (r *trial) errorf(format string, args ...any) {
	r.t.Helper()
	r.t.Errorf("%s: %s", r.rule.name, fmt.Sprintf(format, args...))
}

// either returns the result for the trial's language. The guide has to name the difference.
func (r *trial) either(inGo, inNode result) result {
	if r.rule.onlyGo == "" {
		r.errorf("the languages differ, but the rule has no phrase of the guide")
	}
	if r.language == "go" {
		return inGo
	}
	return inNode
}

// awaitStop returns when the planned stop has begun. Each of stopRules has to call it once.
func (r *trial) awaitStop() {
	r.beforeStop.Done()
	<-r.stopping
}

// deliver lets the service deliver the trial's message to a handler that runs the steps.
func (r *trial) deliver(steps ...step) *outcome {
	r.t.Helper()
	var calls http.ServeMux
	server := httptest.NewServer(&calls)
	defer server.Close()

	// withURLs gives each call of the test a URL.
	var withURLs func(steps []step, path string) []step
	withURLs = func(steps []step, path string) (all []step) {
		for i, s := range steps {
			own := fmt.Sprint(path, "/", i)
			if s.meanwhile != nil {
				s.Name = server.URL + own
				calls.HandleFunc(own, func(http.ResponseWriter, *http.Request) { s.meanwhile(r) })
			}
			s.Inside = withURLs(s.Inside, own)
			all = append(all, s)
		}
		return all
	}

	o := &outcome{trial: r, number: int(r.deliveries.Add(1))}
	body, _ := json.Marshal(script{Workflow: r.workflow, ID: r.id, Number: o.number, Steps: withURLs(steps, "")})
	client := http.Client{Timeout: patience}
	response, err := client.Post(r.url, "application/json", bytes.NewReader(body))
	if err == nil {
		defer response.Body.Close()
		err = json.NewDecoder(response.Body).Decode(&o.report)
	}
	if err != nil {
		r.errorf("delivery %d has no report: %v", o.number, err)
	}
	return o
}

// cli runs a subcommand, and returns its output.
func (r *trial) cli(args ...string) string {
	r.t.Helper()
	return r.cluster.Do(append(args, "--socket", r.cluster.Socket("a"))...)
}

// operate runs a subcommand of messages for the trial's message.
func (r *trial) operate(subcommand string) string {
	r.t.Helper()
	return r.cli("messages", subcommand, r.id)
}

func (r *trial) wantOutput(got, want string) {
	r.t.Helper()
	if !strings.Contains(got, want) {
		r.errorf("the output lacks %q:\n%s", want, got)
	}
}

func (r *trial) wantListed(filter ...string) {
	r.t.Helper()
	r.wantOutput(r.cli(append([]string{"messages", "ls"}, filter...)...), r.id)
}

// wantAdvice waits until the status has advice with this code that names the trial's workflow or message.
func (r *trial) wantAdvice(code string) {
	r.t.Helper()
	lab.Wait(r.t, "the status has the advice "+code, patience, func() bool {
		for _, advice := range r.instance.MustStatus().Advice {
			text := fmt.Sprint(advice)
			if strings.Contains(text, code) && strings.Contains(text, strings.TrimSuffix(r.workflow, "orders")) {
				return true
			}
		}
		return false
	})
}

// outcome is what one delivery has done.
type outcome struct {
	*trial
	report
	number int
}

// want checks that the handler has run with this result, and has called the functions of these effects.
func (o *outcome) want(want result, effects ...string) *outcome {
	o.t.Helper()
	var ran []string
	for _, e := range o.Ran {
		ran = append(ran, e.Name)
		keyOf := func(message string) string { return record.Key(o.workflow, message, "", e.Name, e.ID) }
		if e.Key != keyOf(o.id) && e.Key != keyOf("row-1") {
			o.errorf("the effect %s has the key %s, want %s", e.Name, e.Key, keyOf(o.id))
		}
	}

	if !o.Handled || o.Result != want || !slices.Equal(ran, effects) {
		o.errorf("delivery %d is %s (%s), has run its handler: %v, and the effects %.200q; want %s and %.200q",
			o.number, o.Result, o.Error, o.Handled, fmt.Sprint(ran), want, fmt.Sprint(effects))
	}
	return o
}

// wantSkipped checks that the delivery has this result without a call of its handler.
func (o *outcome) wantSkipped(want result) *outcome {
	o.t.Helper()
	if o.Handled || o.Result != want {
		o.errorf("delivery %d is %s (%s), and has run its handler: %v; want %s without the handler",
			o.number, o.Result, o.Error, o.Handled, want)
	}
	return o
}

func (o *outcome) wantResults(want ...string) {
	o.t.Helper()
	if !slices.Equal(o.Got, want) {
		o.errorf("the effects of delivery %d return %q, want %q", o.number, o.Got, want)
	}
}

func (o *outcome) wantError(text string) {
	o.t.Helper()
	o.wantOutput(o.Error, text)
}

func (o *outcome) wantSignalled(want bool) {
	o.t.Helper()
	if o.IsSignalled != want {
		o.errorf("delivery %d returns after the stop signal: %v, want %v", o.number, o.IsSignalled, want)
	}
}

// wantState checks the state that `messages ls` prints.
func (o *outcome) wantState(want string) {
	o.t.Helper()
	client := adminclient.New(o.cluster.Socket("a"))
	m, err := client.Message(o.t.Context(), admin.MessageRef{ID: o.id, Workflow: o.workflow}, true)
	if err != nil || m.State != want {
		o.errorf("after delivery %d, the state is %q (%v), want %q", o.number, m.State, err, want)
	}
}
