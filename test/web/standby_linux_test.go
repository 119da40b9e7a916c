package web

import (
	"fmt"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/test/lab"
)

const (
	warm    = "failover.workload.standby=warm"
	withKey = "failover.key=AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=" // a slave needs one to pass requests on
)

func commandIs(states ...string) func(admin.Status) bool {
	return func(s admin.Status) bool { return s.Workload != nil && slices.Contains(states, s.Workload.State) }
}

// Each instance accepts an order, and the next one receives its webhook.
func TestShopAnswersOnEveryInstance(t *testing.T) {
	c, p := newCluster(t, "failover.quorum=2", warm, withKey), new(partner)
	server := httptest.NewServer(p)
	defer server.Close()
	command, _ := inCopy(t, c, "../../examples/fastapi", "-m uvicorn shop:app")
	var urls []string
	for i, name := range []string{"a", "b"} {
		port := fmt.Sprint(c.PingPort(i))
		env := []string{"PARTNER_URL=" + server.URL, "WEBHOOK_SECRET=" + secret, "UVICORN_PORT=" + port}
		c.Run(lab.Run{Name: name, Command: command, Env: env})
		urls = append(urls, "http://127.0.0.1:"+port)
	}
	master := c.Settled(patience)
	master.WaitStatus("the command works", patience, commandIs("running"))
	c.Others(master)[0].WaitStatus("the command stands by", patience, commandIs("standby"))
	for i, url := range urls {
		id := fmt.Sprint("o-", i)
		request(t, "PUT", url+"/orders/"+id, `{"item":"tea","price":"4.20"}`)
		request(t, "POST", urls[1-i]+"/webhooks/payment", `{"event":"e-1","order":"`+id+`","paid":true}`)
		lab.Wait(t, "the parcel of "+id, patience, func() bool {
			return strings.Contains(request(t, "GET", url+"/orders/"+id, ""), "shipped")
		})
	}
	if got := p.count("checkout/"); got != 4 {
		t.Errorf("the partner has received %d requests, want two charges and two parcels", got)
	}
}

func TestStandbyEndsOnlyOnceTheServerHasStarted(t *testing.T) {
	s := newSite(t, "-m uvicorn --port PORT standby:app", warm)
	lab.Wait(t, "launch", patience, func() bool { return s.begun() > 0 })
	lab.Never(t, "the command counts as ready", 300*time.Millisecond, func() bool {
		return commandIs("standby", "running")(s.instance.MustStatus())
	})
	must(t, os.WriteFile(s.dir+"/go", nil, 0o600))
	s.instance.WaitStatus("the command works", patience, commandIs("running"))
	if got := s.start("token", 1)(); got == `""` {
		t.Error("the workflow has no fencing token")
	}
}
