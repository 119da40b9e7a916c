package adminserver

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/apihttp"
	"github.com/interlok-ha/interlok-ha/internal/network/lineio"
)

// slowEnds is a [Steps] whose ends of messages wait for a commit, and whose ends of effects panic.
type slowEnds struct {
	fakeSteps
	fakeDeliveries
	committed chan struct{}
}

func (s *slowEnds) Deliveries() admin.Deliveries { return s }

func (s *slowEnds) End(admin.DeliveryEnd) (admin.DeliveryAnswer, error) {
	<-s.committed
	return admin.DeliveryAnswer{State: admin.DeliveryCompleted}, nil
}

func (*slowEnds) EndEffect(admin.EffectEnd) (admin.DeliveryAnswer, error) { panic("a bug") }

func upgradeToDeliveries() *http.Request {
	r := httptest.NewRequest(http.MethodPost, admin.DeliveriesBegin, nil)
	r.Header.Set("Upgrade", deliveryProtocol)
	return r
}

func TestStreamOfDeliveries(t *testing.T) {
	steps := &slowEnds{committed: make(chan struct{})}
	path, stop := serve(t, newFakeNode(), func(s *Server) { s.cfg.Steps = steps })

	conn, err := net.Dial("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(time.Minute))

	answers := bufio.NewReader(conn)
	_ = upgradeToDeliveries().Write(conn) // A failure leaves nothing to read.
	response, err := http.ReadResponse(answers, nil)
	if err != nil || response.StatusCode != http.StatusSwitchingProtocols {
		t.Fatalf("the upgrade gets %v, %v", response, err)
	}
	defer response.Body.Close()

	wantAnswer := func(prefix string) {
		t.Helper()
		if got, err := answers.ReadString('\n'); !strings.HasPrefix(got, prefix) {
			t.Errorf("the answer is %q, %v, want %q", got, err, prefix)
		}
	}

	// This request waits for its commit, and delays none of the others.
	fmt.Fprintln(conn, "1\tend\t{}")
	exchanges := []struct{ request, answer string }{
		{"2\teffect\t{}", "2\t200\t" + `{"state":"run","key":"k","forMs":2000}` + "\n"},
		{"3\tbegin\t" + `{"id":17}`, "3\t400\t{"},
		{"4\tunknown\t{}", "4\t404\t{"},
		{"5\teffect-end\t{}", "5\t500\t{"},
		{"6\trenew\t{" + strings.Repeat(" ", maxStepsBody-2) + "}", "6\t200\t{"},
	}
	for _, e := range exchanges {
		fmt.Fprintln(conn, e.request)
		wantAnswer(e.answer)
	}

	close(steps.committed)
	wantAnswer("1\t200\t" + `{"state":"completed"}`)

	fmt.Fprint(conn, "7\trenew\t{}") // The line is incomplete.
	if err := stop(); err != nil {
		t.Errorf("stop the server: %v", err)
	}
	if rest, _ := io.ReadAll(answers); len(rest) > 0 {
		t.Errorf("the stream ends with %q, want nothing", rest)
	}
}

func TestNoStreamOfDeliveriesOverTCP(t *testing.T) {
	server := httptest.NewServer(newAPI(Config{Node: newFakeNode(), Steps: &fakeSteps{}}, nil))
	defer server.Close()

	r := upgradeToDeliveries()
	r.RequestURI = ""
	r.URL.Scheme, r.URL.Host = "http", server.Listener.Addr().String()
	response, err := server.Client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	if response.StatusCode != http.StatusBadRequest {
		t.Errorf("the status is %d, want that of a request without a body", response.StatusCode)
	}
}

// pipeHijacker is a response whose connection is a pipe, which buffers nothing.
type pipeHijacker struct {
	http.ResponseWriter
	conn net.Conn
}

func (h pipeHijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	return h.conn, bufio.NewReadWriter(bufio.NewReader(h.conn), nil), nil
}

// pipedDeliveries serves a stream of deliveries until the test ends. ended is closed when the stream has ended.
func pipedDeliveries(t *testing.T) (program net.Conn, ended <-chan struct{}) {
	program, far := net.Pipe()
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = new(deliveryStream).serve(t.Context(), pipeHijacker{conn: far}) // The pipe can be taken over.
	}()
	t.Cleanup(func() { program.Close() })
	return program, done
}

func TestStreamEndsIfTheProgramDoesNotReadTheHandshake(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, ended := pipedDeliveries(t)
		select {
		case <-ended:
		case <-time.After(apihttp.WriteTimeout + time.Second):
			t.Errorf("the stream is still open, want its end after %v", apihttp.WriteTimeout)
		}
	})
}

func TestStreamOfDeliveriesQueuesFewAnswersForAFrozenProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		program, _ := pipedDeliveries(t)
		answers := bufio.NewReader(program)
		if _, err := http.ReadResponse(answers, nil); err != nil {
			t.Fatal(err)
		}

		// An answer repeats the tag of its request, so each has more than 1 KiB. The instance holds a batch that it is
		// writing, a full queue, and the requests in progress.
		const maxAccepted = 2*maxQueuedAnswers>>10 + maxDeliveryRequests + 4
		tag := strings.Repeat("1", 1<<10)
		_ = program.SetWriteDeadline(time.Now().Add(time.Hour))
		accepted := 0
		for ; accepted <= maxAccepted; accepted++ {
			if _, err := fmt.Fprintln(program, tag+"\tunknown\t{}"); err != nil {
				break
			}
		}
		if accepted > maxAccepted {
			t.Errorf("the instance has read %d requests, want at most %d", accepted, maxAccepted)
		}

		for i := range accepted {
			if got, err := answers.ReadString('\n'); !strings.HasPrefix(got, tag+"\t404\t") {
				t.Fatalf("answer %d after the pause is %q, %v, want the status 404", i, got, err)
			}
		}
	})
}

// stopping is a [Steps] that delays the refusal of each begin until signal is closed.
type stopping struct {
	fakeSteps
	fakeDeliveries
	signal chan struct{}
}

func (s *stopping) Deliveries() admin.Deliveries { return s }

func (s *stopping) Begin(int, admin.DeliveryBegin) (admin.DeliveryAnswer, error) {
	refusal := &admin.Error{Kind: admin.KindUnavailable, Detail: "handed over"}
	return admin.DeliveryAnswer{}, &admin.DelayedError{Err: refusal, Signal: s.signal}
}

func TestDelayedRefusalsHoldUpNoLine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const refused = 2 * maxDeliveryRequests
		steps := &stopping{signal: make(chan struct{})}
		requests := strings.Repeat("1\tbegin\t{}\n", refused) + "2\teffect-end\t{}\n"

		program, instance := net.Pipe()
		go func() {
			defer instance.Close()
			out := lineio.NewWriter(lineio.WriterConfig{Conn: instance, MaxQueued: maxQueuedAnswers})
			stream := deliveryStream{deliveries: steps}
			stream.serveRequests(t.Context(), lineio.NewReader(strings.NewReader(requests), maxDeliveryLine), out)
			out.Flush()
		}()

		answers := bufio.NewReader(program)
		if got, _ := answers.ReadString('\n'); !strings.HasPrefix(got, "2\t200\t") {
			t.Errorf("the first answer is %q, want that for the end of the effect", got)
		}

		close(steps.signal)
		rest, _ := io.ReadAll(answers)
		if got := strings.Count(string(rest), "1\t503\t"); got != refused {
			t.Errorf("%d refusals follow the signal, want %d", got, refused)
		}
	})
}

func TestDelayedRefusalsLeaveConnectionsFree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		steps := &stopping{signal: make(chan struct{})}
		handler := newAPI(Config{Node: newFakeNode(), Steps: steps}, nil)

		var refused atomic.Int32
		for range maxConns {
			go func() {
				w := httptest.NewRecorder()
				r := httptest.NewRequest(http.MethodPost, admin.DeliveriesBegin, strings.NewReader("{}"))
				handler.ServeHTTP(w, r)
				if w.Code == http.StatusServiceUnavailable {
					refused.Add(1)
				}
			}()
		}

		synctest.Wait()
		before := refused.Load()
		close(steps.signal)
		synctest.Wait()
		if after := refused.Load(); before != maxConns/2 || after != maxConns {
			t.Errorf("%d refusals come before the signal, and %d in all, want half of %d", before, after, maxConns)
		}
	})
}
