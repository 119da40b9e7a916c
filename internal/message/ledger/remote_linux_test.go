package ledger_test

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/message/ledger"
	"github.com/interlok-ha/interlok-ha/internal/message/stream"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// dialScript returns a Remote whose instance expects the calls of a script. Each element is an operation and its
// answer, which has the milliseconds of the permission, and may have JSON. The instance hangs up at any further call.
func dialScript(t *testing.T, script ...string) *ledger.Remote {
	dir := system.SocketDir(t)
	listener := must(net.Listen("unix", filepath.Join(dir, "s")))
	accepted, done := make(chan net.Conn, 1), make(chan struct{})

	go func() {
		defer close(done)
		greeting := must(listener.Accept())
		must(http.ReadRequest(bufio.NewReader(greeting)))
		fmt.Fprintf(greeting, "HTTP/1.1 200 OK\r\n%sContent-Length: 0\r\n\r\n", stream.Announcement)
		greeting.Close()

		conn := must(listener.Accept())
		defer conn.Close()
		accepted <- conn
		in := bufio.NewReader(conn)
		must(http.ReadRequest(in))
		fmt.Fprint(conn, "HTTP/1.1 101 Switching Protocols\r\n\r\n")

		for _, step := range script {
			line, _ := in.ReadString('\n')
			tag, text, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "\t")
			op, answer, _ := strings.Cut(step, " ")
			if !strings.HasPrefix(text+"\t", op+"\t") {
				t.Errorf("the instance got %q at the step %q", text, step)
				return
			}
			fmt.Fprintf(conn, "%s\t%s\n", tag, strings.Replace(answer, " ", "\t", 1))
		}
		_, _ = in.ReadString('\n')
	}()
	t.Cleanup(func() {
		(<-accepted).Close()
		<-done
		listener.Close()
	})
	return must(ledger.Dial(listener.Addr().String()))
}

func (s *scene) callRemote(r *ledger.Remote, command string) (ledger.Answer, error) {
	return r.Call(s.callOf(parseCommand(command)))
}

func TestRemotePermissionOnlyGrowsByItsOwnCalls(t *testing.T) {
	s, r := newScene(), dialScript(t, "renew 7200000", "renew 1000")
	for range 2 {
		if _, err := s.callRemote(r, "renew"); err != nil || time.Until(r.Until()) < time.Hour {
			t.Errorf("the permission lasts for %v, and the error is %v", time.Until(r.Until()), err)
		}
	}
}

func TestRemoteRenewsAPermissionThatItsAnswerHasUsedUp(t *testing.T) {
	for _, op := range []string{"begin", "effect"} {
		s, r := newScene(), dialScript(t, op+" 0", "renew 7200000")
		if _, err := s.callRemote(r, op); err != nil || time.Until(r.Until()) < time.Hour {
			t.Errorf("%s: the permission lasts for %v, and the error is %v", op, time.Until(r.Until()), err)
		}
	}
}

func TestRemoteRenewsUntilTheDeliveryIsInterrupted(t *testing.T) {
	for want, last := range map[string][]string{
		"ErrCancelled": {`renew 0 {"state":"cancelled"}`},
		"...has closed the connection, or does not answer": nil,
	} {
		script := append([]string{"begin 0", "renew 1", `lease 1 {"excluded":[7]}`}, last...)
		s, r := newScene(), dialScript(t, script...)
		begin := s.callOf(parseCommand("begin d=7"))
		if a, err := r.Call(begin); err != nil || a.Until == nil {
			t.Fatalf("got %+v, %v", a, err)
		}
		if got := <-s.interrupts; !matches(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestRemoteSharesTheLeaseUntilItIsExcluded(t *testing.T) {
	s := newScene()
	r := dialScript(t,
		"begin 60000", "lease 7200000", `lease 72000000 {"excluded":[7]}`, `renew 0 {"state":"cancelled"}`)
	begin := s.callOf(parseCommand("begin d=7"))
	must(r.Call(begin))

	if got := <-s.interrupts; !matches(got, "ErrCancelled") {
		t.Errorf("got %s, want ErrCancelled", got)
	}
	if left := time.Until(r.Until()); left < time.Hour || left > 2*time.Hour {
		t.Errorf("the permission lasts for %v, want the two hours of the last answer that included it", left)
	}
}

func TestRemotePermissionShrinksWithTheSharedLease(t *testing.T) {
	s := newScene()
	r := dialScript(t, "begin 7200000", "lease 60000")
	must(s.callRemote(r, "begin"))

	<-s.interrupts // the script has ended
	if left := time.Until(r.Until()); left > time.Minute {
		t.Errorf("the permission lasts for %v, and the lease only for a minute", left)
	}
}

func TestRemoteRenewsNothingThatHasNotBegun(t *testing.T) {
	s := newScene()
	r := dialScript(t, `begin 0 {"state":"busy"}`, "due 0", "begin 0 {", `begin {"state":"before-signal"}`)
	if a, err := s.callRemote(r, "begin"); err != nil || a.State != ledger.Busy {
		t.Errorf("a refusal became %+v, %v", a, err)
	}
	must(s.callRemote(r, "due"))
	if _, err := s.callRemote(r, "begin"); err == nil {
		t.Error("a damaged answer is accepted")
	}
	if _, err := s.callRemote(r, "begin"); !ledger.IsBeforeSignal(err) {
		t.Errorf("the refusal of a stop became %v", err)
	}
}

func TestDialNeedsAnInstance(t *testing.T) {
	if _, err := ledger.Dial(filepath.Join(t.TempDir(), "s")); err == nil {
		t.Error("there is no error")
	}
}
