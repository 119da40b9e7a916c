//go:build linux

package browser

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/test/lab"
)

// chromium is a running browser. It speaks the DevTools protocol over a pipe:
// JSON, with a zero byte behind each message.
type chromium struct {
	t   *testing.T
	out *os.File

	mu      sync.Mutex // guards what follows
	last    int
	waiting map[int]chan answer
	events  []event
}

type answer struct {
	Result json.RawMessage
	Error  *struct{ Message string }
}

// event is what the browser tells by itself.
type event struct {
	Method  string
	Session string `json:"sessionId"`
	Params  json.RawMessage
}

// startChromium starts one, until the test ends.
func startChromium(t *testing.T) *chromium {
	t.Helper()
	return startChromiumIn(t, nil)
}

// startChromiumIn is like startChromium, with words before the program, such as ip netns exec X, and further flags.
func startChromiumIn(t *testing.T, prefix []string, flags ...string) *chromium {
	t.Helper()
	program, err := exec.LookPath("chromium")
	if err != nil {
		t.Fatalf("the test needs chromium: %v", err)
	}
	toIt, out, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	in, fromIt, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	words := slices.Concat(prefix, []string{
		program, "--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run", "--no-proxy-server",
		"--disable-background-networking", "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage",
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1, EXCLUDE " + remoteAddress,
		"--user-data-dir=" + t.TempDir(), "--remote-debugging-pipe",
	}, flags, []string{"about:blank"})
	cmd := exec.Command(words[0], words[1:]...)
	cmd.ExtraFiles = []*os.File{toIt, fromIt} // its descriptors 3 and 4
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &said, &said
	cmd.WaitDelay = time.Second
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_, _ = toIt.Close(), fromIt.Close()
	c := &chromium{t: t, out: out, waiting: map[int]chan answer{}}
	read := make(chan struct{})
	go func() {
		defer close(read)
		c.listen(in)
	}()
	t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL)
		_ = cmd.Wait()
		_, _ = out.Close(), in.Close()
		<-read
		if t.Failed() {
			t.Logf("chromium said:\n%s", said.String())
		}
	})
	return c
}

func (c *chromium) listen(in *os.File) {
	for r := bufio.NewReader(in); ; {
		b, err := r.ReadBytes(0)
		if err != nil {
			return
		}
		var m struct {
			ID int
			answer
			event
		}
		if json.Unmarshal(bytes.TrimSuffix(b, []byte{0}), &m) != nil {
			continue
		}
		c.mu.Lock()
		if waits := c.waiting[m.ID]; m.ID != 0 && waits != nil {
			delete(c.waiting, m.ID)
			waits <- m.answer
		} else {
			c.events = append(c.events, m.event)
		}
		c.mu.Unlock()
	}
}

// call calls a method and fills result, if one is given.
func (c *chromium) call(session, method string, params any, result any) {
	c.t.Helper()
	a := c.send(session, method, params)
	if a.Error != nil {
		c.t.Fatalf("%s: %s", method, a.Error.Message)
	}
	if result != nil {
		if err := json.Unmarshal(a.Result, result); err != nil {
			c.t.Fatalf("%s: %v", method, err)
		}
	}
}

// send calls a method, and returns the browser's answer, which may be an error.
func (c *chromium) send(session, method string, params any) (a answer) {
	c.t.Helper()
	waits := make(chan answer, 1)
	c.mu.Lock()
	c.last++
	id := c.last
	c.waiting[id] = waits
	c.mu.Unlock()
	message := map[string]any{"id": id, "method": method, "params": params}
	if session != "" {
		message["sessionId"] = session
	}
	b, err := json.Marshal(message)
	if err != nil {
		c.t.Fatal(err)
	}
	if _, err := c.out.Write(append(b, 0)); err != nil {
		c.t.Fatal(err)
	}
	select {
	case a = <-waits:
	case <-time.After(soon):
		c.t.Fatalf("%s was not answered", method)
	}
	return a
}

// page is one window.
type page struct {
	c       *chromium
	session string
}

// open opens a window: a tab behind another is hidden, and does not look.
func (c *chromium) open(url string) *page {
	c.t.Helper()
	var target struct{ TargetID string }
	c.call("", "Target.createTarget", map[string]any{"url": "about:blank", "newWindow": true}, &target)
	var attached struct{ SessionID string }
	c.call("", "Target.attachToTarget", map[string]any{"targetId": target.TargetID, "flatten": true}, &attached)
	p := &page{c, attached.SessionID}
	for _, domain := range []string{"Page", "Runtime", "Log", "Network"} {
		c.call(p.session, domain+".enable", map[string]any{}, nil)
	}
	c.call(p.session, "Page.navigate", map[string]any{"url": url}, nil)
	return p
}

// eval runs an expression in the page, and returns its value as text.
func (p *page) eval(expression string) string {
	p.c.t.Helper()
	var got struct {
		Result struct {
			Value any
		}
		ExceptionDetails json.RawMessage
	}
	p.c.call(p.session, "Runtime.evaluate", map[string]any{"expression": expression, "returnByValue": true, "awaitPromise": true}, &got)
	if got.ExceptionDetails != nil {
		return "exception: " + string(got.ExceptionDetails)
	}
	return fmt.Sprint(got.Result.Value)
}

// text is what stands in an element, or nothing if the element belongs to a view that is not shown.
func (p *page) text(id string) string {
	return p.eval("(e => !e || e.closest('main > [id$=-view][hidden]') ? '' : e.textContent)" +
		"(document.getElementById(" + quote(id) + "))")
}

// show goes to a view by its tab, and waits until that is shown.
func (p *page) show(view string) {
	p.c.t.Helper()
	p.awaitTrue("true")
	p.click(view + "-tab")
	p.awaitTrue("document.body.dataset.view === " + quote(view))
}

// see waits until an element shows a text.
func (p *page) see(id, want string) {
	p.c.t.Helper()
	isShown := false
	defer func() {
		if !isShown {
			p.c.t.Logf("the page shows:\n%s", p.eval("document.body.innerText"))
		}
	}()
	lab.Wait(p.c.t, id+" shows "+want, soon, func() bool {
		isShown = strings.Contains(p.text(id), want)
		return isShown
	})
}

// key presses a key that writes nothing.
func (p *page) key(name string) {
	for _, kind := range []string{"rawKeyDown", "keyUp"} {
		p.c.call(p.session, "Input.dispatchKeyEvent", map[string]any{"type": kind, "key": name, "code": name}, nil)
	}
}

// enter presses the key Enter.
func (p *page) enter() {
	for _, kind := range []string{"keyDown", "keyUp"} {
		event := map[string]any{"type": kind, "key": "Enter", "text": "\r", "windowsVirtualKeyCode": 13}
		p.c.call(p.session, "Input.dispatchKeyEvent", event, nil)
	}
}

// confirmByKeyboard presses Enter on a button until its question is answered. A press counts only after a moment.
func (p *page) confirmByKeyboard(id string) {
	p.eval("at(" + quote(id) + ").focus()")
	p.enter()
	p.eval("clearTimeout(question.timer), question.since -= sureAfter")
	p.enter()
}

// mouse moves the mouse or presses its button. The expressions x and y say where.
func (p *page) mouse(kind, x, y string) {
	p.c.call(p.session, "Input.dispatchMouseEvent", map[string]any{"type": kind, "x": p.number(x), "y": p.number(y), "button": "left", "clickCount": 1}, nil)
}

func (p *page) number(expression string) float64 {
	n, err := strconv.ParseFloat(p.eval(expression), 64)
	if err != nil {
		p.c.t.Fatal(err)
	}
	return n
}

// write fills an input, or chooses of a list, as a user would.
func (p *page) write(id, value string) {
	p.eval("{ const e = document.getElementById(" + quote(id) + "); e.value = " + quote(value) + "; e.dispatchEvent(new Event('input')); }")
}

func (p *page) click(id string) { p.eval("document.getElementById(" + quote(id) + ").click()") }

// confirm clicks a button, and answers its question. The second click counts only for a few seconds, so both are one
// call.
func (p *page) confirm(id string) { p.eval("(async () => {" + clickTwice(id, "") + "})()") }

// clickTwice returns statements that click a button twice, too slowly for a double click, and run others in between.
func clickTwice(id, between string) string {
	return `const button = at(` + quote(id) + `);
		if (!button.classList.contains("sure")) button.click();
		` + between + `;
		await new Promise((resolve) => setTimeout(resolve, sureAfter + 20));
		button.click();`
}

// expect reports an expression that has another value than the wanted one.
func (p *page) expect(expression, want string) {
	p.c.t.Helper()
	if got := p.eval(expression); got != want {
		p.c.t.Errorf("%s is %q, want %q", expression, got, want)
	}
}

func quote(s string) string {
	b, _ := json.Marshal(s) // a string can always be written
	return string(b)
}

// faults are what went wrong in the page: exceptions, what its policy forbade,
// and requests to anybody but the origin given.
func (p *page) faults(origin string) (list []string) {
	p.c.mu.Lock()
	defer p.c.mu.Unlock()
	for _, e := range p.c.events {
		if e.Session != p.session {
			continue
		}
		switch e.Method {
		case "Runtime.exceptionThrown":
			list = append(list, string(e.Params))
		case "Log.entryAdded":
			var said struct{ Entry logEntry }
			if json.Unmarshal(e.Params, &said) != nil || said.Entry.isFault() {
				list = append(list, said.Entry.Text+" "+said.Entry.URL)
			}
		case "Network.requestWillBeSent":
			var sent struct{ Request struct{ URL string } }
			if json.Unmarshal(e.Params, &sent) == nil && !strings.HasPrefix(sent.Request.URL, origin) && !strings.HasPrefix(sent.Request.URL, "data:") {
				list = append(list, "asked "+sent.Request.URL)
			}
		}
	}
	return list
}

// logEntry is a line in the browser's console.
type logEntry struct{ Level, Text, URL string }

// isFault reports whether the line shows a fault of the page.
func (e logEntry) isFault() bool { return e.Level == "error" || e.Level == "warning" }
