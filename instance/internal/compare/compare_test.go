package compare

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/election"
	"github.com/interlok-ha/interlok-ha/heartbeat"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// reportOf returns the report for settings that lack the prefix "failover.". Each key is given by its first byte.
func reportOf(t testing.TB, settings string, keys ...byte) peerinfo.Report {
	t.Helper()
	src := config.Source{Hostname: "host", Root: true, Sets: []string{"failover.quorum=0", "failover.key=none"}}
	for setting := range strings.FieldsSeq(settings) {
		src.Sets = append(src.Sets, "failover."+setting)
	}
	s, err := config.Load(src)
	if err != nil {
		t.Fatal(err)
	}
	var secrets []config.Secret
	for _, first := range keys {
		secrets = append(secrets, config.Secret{first})
	}
	return NewReport(s, secrets)
}

func differing(a, b peerinfo.Report) string {
	var names []string
	for _, d := range Differences(map[string]peerinfo.Report{"a": a, "b": b}) {
		names = append(names, strings.TrimPrefix(d.Setting, "failover."))
	}
	return strings.Join(names, " ")
}

func TestSettings(t *testing.T) {
	ehcache := func(entries int) string {
		file := filepath.Join(t.TempDir(), "ehcache.xml")
		text := fmt.Appendf(nil, `<ehcache><cache name="x" maxElementsInMemory="%d"/></ehcache>`, entries)
		if err := os.WriteFile(file, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return "cache.config=" + file
	}
	for _, tt := range []struct{ a, b, want string }{
		{"cache.max.entries=100", "", "cache.max.entries"},
		{"health.command=x health.interval=1s", "", "health.command"},
		{"health.command=x", "health.command=y", "health.command"},
		{"health.command=x health.interval=1s", "health.command=x", "health.interval"},
		{"workload.stop.timeout=1m", "", "workload.stop.timeout"},
		{"workload.job.timeout=0", "", "workload.job.timeout"},
		{"cache.promote.wait=block", "cache.promote.wait=0", "cache.promote.wait"},
		{"cache.eternal=false cache.time.to.live=5", "cache.eternal=false", "cache.time.to.live"},
		{"delay=2s", "candidate=false", "delay"},
		{ehcache(1), ehcache(2), "cache.config"},

		{ehcache(1), ehcache(1), ""},
		{"delay=1s cache.max.bytes=1G workload.stop.signal=SIGTERM", "delay=1000 cache.max.bytes=1024M", ""},
		{"workload.unit=a;b", "workload.unit=b.service,a.service", ""},
		{"interface=eth0 address=192.0.2.1/24@eth0", "interface=ens3 address=192.0.2.1/24@ens3", ""},
		{"name=a slave.position=1 state.dir=/a peers=b cache.bind=:2711 admin.listen=127.0.0.1:80", "", ""},
		{"health.command=x workload.unit=a cache.max.bytes=1G", "candidate=false", ""},
	} {
		if got := differing(reportOf(t, tt.a, 1), reportOf(t, tt.b, 1)); got != tt.want {
			t.Errorf("%q and %q differ in %q, want %q", tt.a, tt.b, got, tt.want)
		}
	}
}

func TestKeys(t *testing.T) {
	for _, tt := range []struct {
		a, b []byte
		want string
	}{
		{[]byte{1}, []byte{1, 2}, "key health.command"},
		{[]byte{2, 1}, []byte{1, 2}, "key health.command"},
		{[]byte{1, 2, 3}, []byte{1, 3, 2}, "health.command"},
		{nil, []byte{0, 1}, "key"},
		{nil, []byte{0}, ""},
	} {
		a := reportOf(t, "notify.command=same health.command=x", tt.a...)
		b := reportOf(t, "notify.command=same health.command=y", tt.b...)
		if got := differing(a, b); got != tt.want {
			t.Errorf("with the keys %v and %v, the differences are %q, want %q", tt.a, tt.b, got, tt.want)
		}
	}
}

func TestNoSecretTravels(t *testing.T) {
	encode := func(password string, key byte) string {
		const settings = "quorum=2 witness=postgres://u:?@db/x health.command=? notify.command=? fence.command=?"
		b, _ := json.Marshal(reportOf(t, strings.ReplaceAll(settings, "?", password), key))
		return string(b)
	}
	if text := encode("swordfish", 1); strings.Contains(text, "swordfish") {
		t.Errorf("the report is %s", text)
	}
	if encode("one", 0) != encode("other", 0) {
		t.Error("without a key, the report depends on the password")
	}
}

func answerOf(id heartbeat.InstanceID, r *peerinfo.Report) peerinfo.Answer {
	return peerinfo.Answer{History: admin.History{ID: id.String()}, Report: r}
}

func TestReportsFollowAPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peer, stranger, own := heartbeat.InstanceID{1}, heartbeat.InstanceID{2}, reportOf(t, "", 1)
		var reply atomic.Value
		var requests atomic.Int32
		p := NewPeers(Config{
			View: func() (election.View, error) { return election.View{Peers: []election.PeerView{{ID: peer}}}, nil },
			Ask: func(context.Context) iter.Seq[peerinfo.Answer] {
				requests.Add(1)
				return slices.Values([]peerinfo.Answer{reply.Load().(peerinfo.Answer)})
			},
			Own:      func() peerinfo.Report { return own },
			Received: func(peerinfo.Report) {},
		})
		reply.Store(peerinfo.Answer{})
		go func() { _ = p.Run(t.Context()) }()
		for _, step := range []struct {
			what  string
			reply peerinfo.Answer
			keys  int
		}{
			{"an answer without a report", answerOf(peer, nil), 0},
			{"an equal report", answerOf(peer, &own), 1},
			{"a reload", answerOf(peer, new(reportOf(t, "", 1, 2))), 2},
			{"only a stranger's answer", answerOf(stranger, &own), 0},
		} {
			reply.Store(step.reply)
			time.Sleep(time.Minute)
			if got := p.Reports(); len(got[peer].Keys) != step.keys || len(got) != min(1, step.keys) {
				t.Errorf("a minute after %s, the reports are %v", step.what, got)
			}
			requests.Store(0)
			if time.Sleep(10 * time.Minute); requests.Load() > 45 {
				t.Errorf("after %s, there are %d requests in ten minutes", step.what, requests.Load())
			}
		}
	})
}

func FuzzReport(f *testing.F) {
	own := reportOf(f, "", 1)
	f.Add(`{"settings":{"failover.delay":"\u001b[2J\n"},"keys":[],"sums":{"":null}}`)
	f.Add(`{"keys":["\n"]}`)
	f.Fuzz(func(t *testing.T, text string) {
		var r peerinfo.Report
		_ = json.Unmarshal([]byte(text), &r) // a part of a report is a report too
		for _, d := range Differences(map[string]peerinfo.Report{"a": own, "b": r}) {
			if strings.ContainsAny(d.Text, "\x1b\n") {
				t.Errorf("the text is %q", d.Text)
			}
		}
	})
}
