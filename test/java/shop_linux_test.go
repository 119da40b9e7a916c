package java

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"text/template"
	"time"

	"github.com/interlok-ha/interlok-ha/test/system"
)

// orderTime is how long the receiver delays its answer to the adapter's first call for an order. The delay ensures that
// some orders are unfinished when the test stops the adapter.
const orderTime = time.Second

// shop is the environment of a real adapter: the servers that its orders come from, and the receiver that counts them.
// The template testdata/adapter.xml reads the exported fields.
type shop struct {
	Feeds                             []*feed
	URL                               string // This is the receiver's address.
	BrokerPort, DatabasePort, FTPPort uint16

	t   *testing.T
	dir string // It has a folder for each feed, and is the root of the FTP server.

	holds atomic.Bool // While it is true, an order that begins gets no answer at all.

	commandMu sync.Mutex // It guards the two fields below, which belong to testdata/Servers.java.
	commands  io.Writer
	answers   chan string

	mu         sync.Mutex // It guards the fields below.
	begun      map[string]int
	done       map[string]int
	unanswered map[string]int
	changedAt  time.Time // This is when an order last began or ended.
}

func newShop(t *testing.T, feeds []*feed) *shop {
	s := &shop{
		Feeds:        feeds,
		BrokerPort:   system.FreePort(t),
		DatabasePort: system.FreePort(t),
		FTPPort:      system.FreePort(t),
		t:            t,
		dir:          t.TempDir(),
		answers:      make(chan string),
		begun:        map[string]int{},
		done:         map[string]int{},
		unanswered:   map[string]int{},
	}
	receiver := httptest.NewServer(http.HandlerFunc(s.receive))
	t.Cleanup(receiver.Close)
	s.URL = receiver.URL

	s.startServers()
	if slices.ContainsFunc(feeds, func(f *feed) bool { return f.Consumer == "ftp" }) {
		s.startFTP()
	}
	for _, f := range feeds {
		f.prepare(s)
	}
	return s
}

// start runs a program until the test ends.
func (s *shop) start(cmd *exec.Cmd) {
	if err := cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })
}

func (s *shop) startFTP() {
	if out, err := exec.Command("python3", "-c", "import pyftpdlib").CombinedOutput(); err != nil {
		s.t.Fatalf("the rows for FTP need the Python module pyftpdlib: %v\n%s", err, out)
	}
	s.start(exec.Command("python3", "-m", "pyftpdlib", "-i", "127.0.0.1", "-p", fmt.Sprint(s.FTPPort),
		"-w", "-u", "shop", "-P", "shop", "-d", s.dir))
}

func (s *shop) startServers() {
	cmd := exec.Command("java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", interlok+"/*",
		"-Dderby.stream.error.file="+filepath.Join(s.t.TempDir(), "derby.log"),
		"testdata/Servers.java", fmt.Sprint(s.BrokerPort), fmt.Sprint(s.DatabasePort))
	cmd.Stderr = s.t.Output()
	var err error
	if s.commands, err = cmd.StdinPipe(); err != nil {
		s.t.Fatal(err)
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		s.t.Fatal(err)
	}
	s.start(cmd)

	go func() {
		defer close(s.answers)
		for lines := bufio.NewScanner(output); lines.Scan(); {
			switch kind, text, _ := strings.Cut(lines.Text(), " "); kind {
			case "done":
				s.record(s.done, text)
			case "row", "ok":
				s.answers <- text
			}
		}
	}()
	s.command("sql values 'started'")
}

// command passes a line to testdata/Servers.java, and returns the rows of its answer.
func (s *shop) command(format string, args ...any) (rows []string) {
	s.commandMu.Lock()
	defer s.commandMu.Unlock()

	_, _ = fmt.Fprintf(s.commands, format+"\n", args...) // If this write fails, s.answers is closed too.
	for row := range s.answers {
		if row == "" {
			return rows
		}
		rows = append(rows, row)
	}
	s.t.Errorf("the servers have ended before their answer to %q", format)
	return nil
}

// receive handles the adapter's HTTP calls, and counts each order as begun or done. It echoes the order, because the
// adapter replaces its message's payload with the response.
func (s *shop) receive(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	switch order := string(body); {
	case order == "none": // A poll has found no row in its table.
	case r.URL.Path == "/done":
		s.record(s.done, order)
	case s.holds.Load():
		s.record(s.begun, order)
		s.record(s.unanswered, order)
		<-r.Context().Done()
	default:
		s.record(s.begun, order)
		time.Sleep(orderTime)
	}
	_, _ = w.Write(body)
}

func (s *shop) record(counts map[string]int, order string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	counts[order]++
	s.changedAt = time.Now()
}

// counts returns how often an order has begun, and how often it has been finished.
func (s *shop) counts(order string) (begun, done int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.begun[order], s.done[order]
}

// held returns how many orders of a feed have got no answer because s.holds was true.
func (s *shop) held(f *feed) (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, order := range f.orders {
		n += s.unanswered[order]
	}
	return n
}

func (s *shop) idleFor() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Since(s.changedAt)
}

// install writes the configuration of one machine's adapter, and returns its command.
func (s *shop) install(jmx string) []string {
	var xml strings.Builder
	if err := template.Must(template.ParseFiles("testdata/adapter.xml")).Execute(&xml, s); err != nil {
		s.t.Fatal(err)
	}

	dir := s.t.TempDir()
	writeFile(s.t, dir+"/adapter.xml", xml.String())
	writeFile(s.t, dir+"/bootstrap.properties",
		"adapterConfigUrl=file://localhost/./adapter.xml\nmanagementComponents=jmx\njmxserviceurl="+jmx+"\n")
	// The adapter starts sooner if AspectJ does not look at the libraries.
	writeFile(s.t, dir+"/core.xml", `<aspectj><weaver><include within="com.adaptris..*"/></weaver></aspectj>`)

	command := append([]string{"env", "-C", dir}, adapter(s.t, "")...)
	return append(command[:slices.Index(command, "-Dinterlok.ha.id=name")],
		"-Dorg.aspectj.weaver.loadtime.configuration=META-INF/profiler-aop.xml;core.xml",
		"--add-exports=java.xml/com.sun.xml.internal.stream=ALL-UNNAMED",
		"--add-opens=java.base/java.lang=ALL-UNNAMED",
		"--add-opens=java.base/java.util=ALL-UNNAMED",
		"-cp", dir+":"+interlok+"/*", "com.adaptris.core.management.SimpleBootstrap", "bootstrap.properties")
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Error(err)
	}
}
