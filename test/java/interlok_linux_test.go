package java

import (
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
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// interlok is the absolute path of a folder with the jars of the real Interlok 5, or empty. CONTRIBUTING.md lists them.
var interlok = os.Getenv("INTERLOK")

const (
	rowsPerFile = 100
	heldRow     = 20 // The receiver delays its answer to this row, so that the file is in progress.
	bootTime    = 2 * time.Minute
)

// TestRealInterlok moves a real adapter in three ways while it has a file, and counts the rows at their receiver.
func TestRealInterlok(t *testing.T) {
	if interlok == "" {
		t.Skip("a system test: INTERLOK=DIR runs it")
	}
	if err := exec.Command("javap", "-cp", interlok+"/*", "com.adaptris.core.Adapter").Run(); err != nil {
		t.Fatalf("INTERLOK=%s is not the absolute path of the jars that CONTRIBUTING.md lists: %v", interlok, err)
	}

	shop := newShop(t)
	c := lab.New(t, "failover.workload.standby=warm", "failover.delay=200", "failover.retries=20")
	jmxOfA := "service:jmx:jmxmp://" + system.FreeAddr(t)
	a := c.Start("a", shop.install(t, jmxOfA)...)
	a.WaitState(admin.StateMaster, bootTime)
	b := c.Start("b", shop.install(t, "service:jmx:jmxmp://"+system.FreeAddr(t))...)

	// stopWith runs a command that stops the master's adapter in the middle of a file.
	stopWith := func(file string, master *lab.Instance, program string, args ...string) {
		release := shop.upload(t, file)
		stop := exec.CommandContext(t.Context(), program, args...)
		stop.Stderr = t.Output()
		if err := stop.Start(); err != nil {
			t.Fatal(err)
		}

		master.WaitStatus("the adapter declares its stop", bootTime, func(s admin.Status) bool {
			return s.Workload.Declared != nil && s.Workload.Declared.State == admin.DeclaredStopping
		})
		release()
		if err := stop.Wait(); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
	}

	awaitStandby(b)
	stopWith("jmx", a, "java", "-cp", interlok+"/*", "testdata/StopByJmx.java", jmxOfA)
	b.WaitState(admin.StateMaster, bootTime)
	shop.wantRows(t, "jmx", 0)

	// An instance ends when its command has ended with 0.
	a.Exit(soon)
	a = c.Start("a", shop.install(t, jmxOfA)...)
	awaitStandby(a)
	stopWith("switchover", b, lab.Binary(), "switchover", "--socket", c.Socket("b"))
	a.WaitState(admin.StateMaster, bootTime)
	shop.wantRows(t, "switchover", 0)

	awaitStandby(b)
	release := shop.upload(t, "kill")
	a.KillHard()
	b.WaitState(admin.StateMaster, bootTime)
	release()
	shop.wantRows(t, "kill", heldRow)
}

func awaitStandby(slave *lab.Instance) {
	slave.WaitStatus("its adapter is loaded and waits", bootTime, func(s admin.Status) bool {
		return s.Workload != nil && s.Workload.State == "standby"
	})
}

// shop is what surrounds the adapter: the folder of its inputs, and the receiver of their rows.
type shop struct {
	in, url string

	mu       sync.Mutex // It guards the fields below.
	received map[string]int
	holds    map[string]chan struct{} // The answer to such a row waits until its channel is closed.
}

func newShop(t *testing.T) *shop {
	s := &shop{in: t.TempDir(), received: map[string]int{}, holds: map[string]chan struct{}{}}
	server := httptest.NewServer(http.HandlerFunc(s.receive))
	t.Cleanup(server.Close)
	s.url = server.URL
	return s
}

func (s *shop) receive(_ http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	text := strings.TrimSpace(string(body))

	s.mu.Lock()
	s.received[text]++
	hold := s.holds[text]
	s.mu.Unlock()

	if hold != nil {
		select {
		case <-hold:
		case <-r.Context().Done():
		}
	}
}

func row(file string, n int) string { return fmt.Sprint(file, ",", n) }

func (s *shop) count(file string, n int) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.received[row(file, n)]
}

// install writes the configuration of one machine's adapter, and returns its command.
func (s *shop) install(t *testing.T, jmx string) []string {
	t.Helper()
	xml, err := os.ReadFile("testdata/adapter.xml")
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	writeFile(t, dir+"/adapter.xml", strings.NewReplacer("$IN", s.in, "$RECEIVER", s.url).Replace(string(xml)))
	writeFile(t, dir+"/bootstrap.properties",
		"adapterConfigUrl=file://localhost/./adapter.xml\nmanagementComponents=jmx\njmxserviceurl="+jmx+"\n")

	command := append([]string{"env", "-C", dir}, adapter(t, "")...)
	return append(command[:slices.Index(command, "-Dinterlok.ha.id=name")],
		"-Dinterlok.ha.id=originalname,lastmodified",
		"--add-exports=java.xml/com.sun.xml.internal.stream=ALL-UNNAMED",
		"--add-opens=java.base/java.lang=ALL-UNNAMED",
		"--add-opens=java.base/java.util=ALL-UNNAMED",
		"-cp", dir+":"+interlok+"/*", "com.adaptris.core.management.SimpleBootstrap", "bootstrap.properties")
}

// upload adds a file, and returns when the adapter waits at heldRow. The adapter goes on after a call of release.
func (s *shop) upload(t *testing.T, file string) (release func()) {
	t.Helper()
	hold := make(chan struct{})
	s.mu.Lock()
	s.holds[row(file, heldRow)] = hold
	s.mu.Unlock()

	var rows strings.Builder
	for n := 1; n <= rowsPerFile; n++ {
		fmt.Fprintln(&rows, row(file, n))
	}
	draft := filepath.Join(t.TempDir(), file)
	writeFile(t, draft, rows.String())
	if err := os.Rename(draft, filepath.Join(s.in, file)); err != nil {
		t.Fatal(err)
	}

	lab.Wait(t, "the adapter is within the file", bootTime, func() bool { return s.count(file, heldRow) > 0 })
	return func() { close(hold) }
}

// wantRows waits until a file is consumed, and checks that all its rows have arrived, with so many duplicates.
func (s *shop) wantRows(t *testing.T, file string, duplicates int) {
	t.Helper()
	lab.Wait(t, "the file is consumed", bootTime, func() bool { return filesIn(t, s.in) == "" })

	var distinct, all int
	for n := 1; n <= rowsPerFile; n++ {
		distinct += min(s.count(file, n), 1)
		all += s.count(file, n)
	}
	if distinct != rowsPerFile || all-distinct != duplicates {
		t.Errorf("%s: %d rows with %d duplicates, want %d with %d",
			file, distinct, all-distinct, rowsPerFile, duplicates)
	}
}

func writeFile(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}
