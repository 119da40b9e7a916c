package adminserver

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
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
