package ha

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"
)

// The master's machine died with a request on its way: no answer comes, and no connection is
// closed. The request ends some time after another master is known, and not before.
func TestForwardToDeadMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dead := masterInfo{Master: Master{Name: "a", Addr: "192.0.2.1:80"}}
		c := &Cluster{master: dead, changed: make(chan struct{}), transport: &http.Transport{
			DialContext: func(context.Context, string, string) (net.Conn, error) {
				here, there := net.Pipe()
				go func() { _, _ = io.Copy(io.Discard, there) }()
				return here, nil
			},
		}}
		time.AfterFunc(time.Minute, func() { c.change(func() { c.master.Name = "b" }) })
		begun, w := time.Now(), httptest.NewRecorder()
		sent := c.forward(w, httptest.NewRequest(http.MethodPut, "/k", nil), dead, nil) == nil
		if took := time.Since(begun); !sent || w.Code != http.StatusBadGateway || took < time.Minute || took > time.Minute+reachTimeout {
			t.Errorf("sent %v, answered %d after %v", sent, w.Code, took)
		}
	})
}

// A reader of Changes receives the present master, later only the newest, and no master twice.
func TestChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Cluster{changed: make(chan struct{}), done: make(chan struct{})}
		c.master.Name = "a"
		changes := c.Changes(t.Context())
		if m := <-changes; m.Name != "a" {
			t.Errorf("the first master is %+v, want a", m)
		}
		for _, name := range []string{"b", "c", "c"} {
			c.change(func() { c.master.Name = name })
			synctest.Wait()
		}
		if m := <-changes; m.Name != "c" {
			t.Errorf("the next master is %+v, want c", m)
		}
		synctest.Wait()
		select {
		case m, open := <-changes:
			t.Errorf("received %+v, open %v, though nothing has changed", m, open)
		default:
		}
		close(c.done)
		if m, open := <-changes; open {
			t.Errorf("received %+v after the instance has left the cluster", m)
		}
	})
}
