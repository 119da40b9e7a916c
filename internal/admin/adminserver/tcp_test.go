package adminserver

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/system"
)

const token = "0123456789abcdef0123456789abcdef"

// tcpServer is a server with a TCP door on 127.0.0.1.
type tcpServer struct {
	*Server
	t    *testing.T
	addr string
	stop func() error

	listener *tcpListener
}

// serveTCP runs one until the test ends.
func serveTCP(t *testing.T, cfg Config, tcp TCP, change func(*http.Server)) *tcpServer {
	t.Helper()
	if cfg.Node == nil {
		cfg.Node = newFakeNode()
	}
	if tcp.Listen == "" {
		tcp.Listen = "127.0.0.1:0"
	}
	cfg.TCP = &tcp
	cfg.SocketPath = filepath.Join(system.SocketDir(t), "c", "a.sock")
	if cfg.Log.GetLevel() == zerolog.DebugLevel { // the zero value's
		cfg.Log = zerolog.New(zerolog.NewTestWriter(t))
	}
	s, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	ts := &tcpServer{Server: s, t: t}
	s.change = func(l *tcpListener, srv *http.Server) {
		ts.listener = l
		if change != nil {
			change(srv)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	select {
	case <-s.Ready():
	case err := <-ended:
		t.Fatalf("server ended at once: %v", err)
	}
	_, ts.addr, _ = strings.Cut(s.URL(), "://")
	ts.stop = sync.OnceValue(func() error {
		cancel()
		return <-ended
	})
	t.Cleanup(func() {
		if err := ts.stop(); err != nil {
			t.Errorf("server: %v", err)
		}
	})
	return ts
}

func (s *tcpServer) dial() net.Conn {
	s.t.Helper()
	c, err := net.Dial("tcp", s.addr)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { c.Close() })
	return c
}

// do sends one request, with headers NAME: VALUE.
func (s *tcpServer) do(method, path, body string, headers ...string) (*http.Response, string) {
	s.t.Helper()
	var text strings.Builder
	fmt.Fprintf(&text, "%s %s HTTP/1.1\r\nConnection: close\r\nContent-Length: %d\r\n", method, path, len(body))
	if !strings.Contains(strings.Join(headers, "\n"), "Host:") {
		headers = append(headers, "Host: "+s.addr)
	}
	for _, h := range headers {
		text.WriteString(h + "\r\n")
	}
	text.WriteString("\r\n" + body)
	c := s.dial()
	if _, err := io.WriteString(c, text.String()); err != nil {
		s.t.Fatal(err)
	}
	resp, err := http.ReadResponse(bufio.NewReader(c), &http.Request{Method: method})
	if err != nil {
		s.t.Fatalf("%s %s: %v", method, path, err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		s.t.Fatalf("%s %s: %v", method, path, err)
	}
	return resp, string(b)
}

// metric is a number that /metrics tells, or -1.
func (s *tcpServer) metric(sample string) float64 {
	s.t.Helper()
	_, text := s.do("GET", "/metrics", "")
	m := regexp.MustCompile(`(?m)^` + regexp.QuoteMeta(sample) + ` (\S+)$`).FindStringSubmatch(text)
	if m == nil {
		return -1
	}
	v, err := strconv.ParseFloat(m[1], 64)
	if err != nil {
		s.t.Fatal(err)
	}
	return v
}

const (
	jsonType = "Content-Type: application/json"
	bearer   = "Authorization: Bearer " + token
)

// Who may do what over TCP.
func TestWhoMayWhat(t *testing.T) {
	system.MostlyWaits(t)
	caches := newFakeCaches()
	for _, tt := range []struct {
		name    string
		token   bool
		headers []string
		open    int // GET /v1/status, /metrics, probes, the document
		inner   int // GET /v1/cache…, /v1/in-flight
		change  int // POST
		put     int // PUT /v1/cache/…
	}{
		{"none configured", false, []string{jsonType}, 200, 403, 403, 403},
		{"none configured, one given", false, []string{jsonType, bearer}, 200, 403, 403, 403},
		{"none given", true, []string{jsonType}, 200, 401, 401, 401},
		{"wrong", true, []string{jsonType, bearer + "0"}, 200, 401, 401, 401},
		{"right", true, []string{jsonType, bearer}, 200, 200, 200, 200},
		{"right, no type", true, []string{bearer}, 200, 200, 200, 200},
		{"none given, no type", true, nil, 200, 401, 401, 401},
		{"right, form", true, []string{bearer, "Content-Type: application/x-www-form-urlencoded"}, 200, 200, 200, 200},
		{"right, other letters", true, []string{jsonType, "authorization: bearer " + token}, 200, 200, 200, 200},
	} {
		t.Run(tt.name, func(t *testing.T) {
			node := newFakeNode()
			var tcp TCP
			if tt.token {
				tcp.Token = token
			}
			s := serveTCP(t, Config{Node: node, Caches: caches, Steps: &fakeSteps{}}, tcp, nil)
			check := func(method, path string, want int) {
				t.Helper()
				body := ""
				if path == "/v1/steps" {
					body = oneStep
				}
				resp, text := s.do(method, path, body, tt.headers...)
				if resp.StatusCode != want {
					t.Errorf("%s %s: %d, want %d: %s", method, path, resp.StatusCode, want, text)
				}
				if got := resp.Header.Get("WWW-Authenticate") != ""; got != (resp.StatusCode == 401) {
					t.Errorf("%s %s: WWW-Authenticate is there: %v, status %d", method, path, got, resp.StatusCode)
				}
				if !json.Valid([]byte(text)) && method != "HEAD" && path != "/metrics" {
					t.Errorf("%s %s: no JSON: %s", method, path, text)
				}
			}
			for _, path := range []string{"/v1/status", "/v1/history", "/metrics", "/healthz", "/readyz", "/master", "/v1/openapi.json"} {
				check("GET", path, tt.open)
				check("HEAD", path, tt.open)
			}
			check("OPTIONS", "/master", tt.open)
			for _, path := range []string{"/v1/cache", "/v1/cache/FAILOVER_CACHE", "/v1/in-flight", "/v1/%63ache"} {
				check("GET", path, tt.inner)
				check("HEAD", path, tt.inner)
			}
			// What nobody knows is closed too: a path that comes later is not open by
			// oversight.
			if want := map[bool]int{true: tt.inner, false: 404}[tt.inner != 200]; true {
				check("GET", "/v1/unheard-of", want)
			}
			for _, path := range []string{"/v1/switchover", "/v1/drain", "/v1/resume", "/v1/promote", "/v1/steps"} {
				check("POST", path, tt.change)
			}
			check("POST", "/v1/acknowledge", tt.change)
			if want := map[bool]int{true: 400, false: tt.change}[tt.change == 200]; true { // without a body
				check("POST", "/v1/maintenance", want)
				check("POST", "/v1/forget", want)
				check("POST", admin.AcknowledgeMessagesPath, want)
				check("POST", "/v1/members/rm", want)
				check("POST", "/v1/fence/confirm", want)
			}
			if got := len(node.ordered()); (got > 0) != (tt.change == 200) {
				t.Errorf("the node got %d orders", got)
			}
			check("PUT", "/v1/cache/FAILOVER_CACHE/k", tt.put)
			check("DELETE", "/v1/cache/FAILOVER_CACHE/k", tt.put)
			for _, method := range []string{"PUT", "PATCH", "DELETE", "CONNECT", "TRACE", "BREW"} {
				if resp, text := s.do(method, "/v1/drain", "", tt.headers...); resp.StatusCode < 400 {
					t.Errorf("%s: got %d %s, want an error status", method, resp.StatusCode, text)
				}
			}
		})
	}
}

// The stream of events is read as the cache is.
func TestEventsNeedTheToken(t *testing.T) {
	for _, tt := range []struct {
		header string
		want   int
	}{{"", 401}, {bearer, 200}} {
		s := serveTCP(t, Config{}, TCP{Token: token}, nil)
		c := s.dial()
		fmt.Fprintf(c, "GET /v1/events HTTP/1.1\r\nHost: localhost\r\n%s\r\n", strings.TrimSuffix(tt.header+"\r\n", "\r\n\r\n"))
		if tt.header == "" {
			fmt.Fprint(c, "")
		} else {
			fmt.Fprint(c, "\r\n")
		}
		resp, err := http.ReadResponse(bufio.NewReader(c), nil)
		if err != nil || resp.StatusCode != tt.want {
			t.Fatalf("%q: %v, %v, want %d", tt.header, resp, err, tt.want)
		}
		if tt.want == 200 {
			line, err := bufio.NewReader(resp.Body).ReadString('\n')
			if err != nil || !strings.Contains(line, `"state"`) {
				t.Errorf("first line = %q, %v, want one with a state", line, err)
			}
		}
		c.Close()
	}
}

// Every wrong token gets the same answer, byte for byte, and what is compared
// is of one length whatever was sent.
func TestWrongTokens(t *testing.T) {
	node := newFakeNode()
	s := serveTCP(t, Config{Node: node}, TCP{Token: token}, nil)
	var first string
	for _, headers := range [][]string{
		{"Authorization:"},
		{"Authorization: Bearer"},
		{"Authorization: Bearer "},
		{"Authorization: " + token},
		{"Authorization: Basic " + token},
		{"Authorization: Bearer x"},
		{"Authorization: Bearer " + token[:31]},
		{"Authorization: Bearer " + token[:31] + "0"},
		{"Authorization: Bearer " + token + "0"},
		{"Authorization: Bearer " + strings.ToUpper(token)},
		{"Authorization: Bearer " + token + " " + token},
		{"Authorization: Bearer " + strings.Repeat("x", 10_000)},
		{bearer, "Authorization: Bearer x"},
		{"Authorization: Bearer x", bearer},
	} {
		resp, body := s.do("POST", "/v1/drain?token="+token, "", append(headers, jsonType)...)
		resp.Header.Del("Date")
		got := fmt.Sprint(resp.StatusCode, resp.Header, body)
		if first == "" {
			first = got
		}
		if resp.StatusCode != 401 || got != first || strings.Contains(body, token) {
			t.Errorf("%.80q: got %s, want 401 without the token, as in %s", headers, got, first)
		}
	}

	// A token in another place counts as missing, which gets other words.
	resp, missing := s.do("POST", "/v1/drain?token="+token, "", "X-Token: "+token, "Cookie: token="+token)
	if resp.StatusCode != 401 || !strings.Contains(missing, "needs the token") || !strings.Contains(first, "is wrong") {
		t.Errorf("a missing token gets %d %s, and a wrong one %s", resp.StatusCode, missing, first)
	}

	if got := node.ordered(); got != nil {
		t.Errorf("the node was told %q", got)
	}
	if got := s.metric(`interlok_ha_admin_rejected_total{cause="token"}`); got != 15 {
		t.Errorf("%v wrong tokens were counted, want 15", got)
	}
	// The compiler holds that both are 32 bytes; that nothing else compares:
	text, err := os.ReadFile("token.go")
	if err != nil {
		t.Fatal(err)
	}
	isConstantTime := bytes.Contains(text, []byte("subtle.ConstantTimeCompare(sum[:], want[:])"))
	if n := bytes.Count(text, []byte(".sum.Load()")); n != 2 || !isConstantTime {
		t.Errorf("the token is used in %d places; it is looked for, and compared in constant time, and no more", n)
	}
}

// The dashboard requests what only the token shows before anybody has
// typed it. That is no wrong token.
func TestNoTokenIsNotAWrongOne(t *testing.T) {
	s := serveTCP(t, Config{Caches: newFakeCaches()}, TCP{Token: token}, nil)
	for _, tt := range []struct {
		method string
		header string
		want   float64
	}{{"GET", "Accept: */*", 0}, {"GET", bearer + "0", 1}, {"POST", jsonType, 2}} {
		if resp, body := s.do(tt.method, "/v1/cache", "", tt.header); resp.StatusCode != 401 {
			t.Errorf("%s with %s: %d %s", tt.method, tt.header, resp.StatusCode, body)
		}
		if got := s.metric(`interlok_ha_admin_rejected_total{cause="token"}`); got != tt.want {
			t.Errorf("after %s with %s: %v wrong tokens are counted, want %v", tt.method, tt.header, got, tt.want)
		}
	}
}

// From the moment that it is set only the new token counts.
func TestSetToken(t *testing.T) {
	const other = "fedcba9876543210fedcba9876543210"
	s := serveTCP(t, Config{Node: newFakeNode()}, TCP{Token: token}, nil)
	for _, tt := range []struct {
		set, given string
		want       int
	}{{token, token, 200}, {other, token, 401}, {other, other, 200}, {"", other, 403}, {"", "", 403}, {token, token, 200}} {
		s.SetTokens(tt.set, "")
		if resp, body := s.do("POST", "/v1/drain", "", jsonType, "Authorization: Bearer "+tt.given); resp.StatusCode != tt.want {
			t.Errorf("%q set, %q given: %d, want %d: %s", tt.set, tt.given, resp.StatusCode, tt.want, body)
		}
	}
}

// A token that is set before the API listens counts from its first request on.
func TestSetTokenEarly(t *testing.T) {
	const other = "fedcba9876543210fedcba9876543210"
	socket := filepath.Join(system.SocketDir(t), "c", "a.sock")
	s, err := New(Config{Node: newFakeNode(), SocketPath: socket, TCP: &TCP{Listen: "127.0.0.1:0", Token: token}})
	if err != nil {
		t.Fatal(err)
	}
	s.SetTokens(other, "")
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	defer func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}()
	<-s.Ready()
	for given, want := range map[string]int{token: 401, other: 200} {
		r, err := http.NewRequest("POST", s.URL()+"/v1/drain", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Authorization", "Bearer "+given)
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != want {
			t.Errorf("%s: %d, want %d", given, resp.StatusCode, want)
		}
	}
}
