package config

import (
	"os"
	"strings"
	"testing"
)

// Whatever way a key is nearly written, it does not silently lack.
func TestNearMisses(t *testing.T) {
	for _, tt := range []struct{ key, want string }{ // want: the key that the fault names
		{"Failover.Quorum", "failover.quorum"},
		{"FAILOVER_KEY_FILE", "failover.key.file"},
		{"-Dfailover.quorum", "failover.quorum"},
		{"failove.quorum", "failover.quorum"},
		{"fialover.workload.restrat", "failover.workload.restart"},
		{"fail-over.quorum", "failover.quorum"},
		{"failoverquorum", "failover.quorum"},
		{`"failover.quorum"`, "failover.quorum"},
		{"interval.instance.timeout.second", "interval.instance.timeout.seconds"},
		{"com.adaptris.profiler.plugins.factory", pluginFactory},
	} {
		in(t, map[string]string{"b.properties": strings.ReplaceAll(tt.key, ":", `\:`) + "=2\n"})
		src := source()
		src.File = "b.properties"
		_, inFile := Load(src)
		_, inSet := Load(source(tt.key + "=2"))
		for _, err := range []error{inFile, inSet} {
			if faults, ok := err.(Faults); !ok || len(faults) != 1 || !strings.HasPrefix(faults[0].Instead+" ", "write "+tt.want) {
				t.Errorf("%s: got %v, want a fault that names %s", tt.key, err, tt.want)
			}
		}
	}
	for _, key := range []string{"quorum", "jetty.quorum", "x"} {
		if _, err := Load(source(key + "=2")); err == nil {
			t.Errorf("--set %s=2 is accepted", key)
		}
	}
	if _, err := Load(source("quorm=2")); err == nil || !strings.Contains(err.Error(), "write failover.quorum ") {
		t.Errorf("got %v", err)
	}
}

// What a Java installation has of its own is fine; where it may have been meant
// for us, that is said.
func TestKeysOfOthers(t *testing.T) {
	in(t, map[string]string{"b.properties": `adapterConfigUrl.1=file://localhost/./config/adapter.xml
managementComponents=jetty:jmx:failover
jmxserviceurl=service:jmx:jmxmp://localhost:5555
sysprop.org.jruby.embed.localcontext.scope=threadsafe
webServerPort=8080
rollover.policy=daily
quorum=2
sysprop.failover.name=a
failover.jgroups.cluster.name=a
`})
	src := source()
	src.File = "b.properties"
	s, err := Load(src)
	if err != nil {
		t.Fatal(err)
	}
	want := `b.properties:7: quorum: it has no effect; write failover.quorum if that is what you mean
b.properties:8: sysprop.failover.name: it has no effect; write failover.name if that is what you mean
b.properties:9: failover.jgroups.cluster.name: it has no effect: jgroups is not supported`
	if got := strings.Join(textsOf(s.Warnings), "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestNearMissesInEnvironment(t *testing.T) {
	for _, tt := range []struct{ variable, want string }{ // want empty: it is none of ours
		{"INTERLOK_HA_QUORUM=2", "INTERLOK_HA_FAILOVER_QUORUM"},
		{"INTERLOK_HA_CLUSTER=orders", "INTERLOK_HA_FAILOVER_CLUSTER"},
		{"interlok_ha_failover_quorum=2", "INTERLOK_HA_FAILOVER_QUORUM"},
		{"INTERLOCK_HA_FAILOVER_QUORUM=2", "INTERLOK_HA_FAILOVER_QUORUM"},
		{"INTERLOK_FAILOVER_QUORUM=2", "INTERLOK_HA_FAILOVER_QUORUM"},
		{"INTERLOK_HA_FAILVER_QUORUM=2", "INTERLOK_HA_FAILOVER_QUORUM"},
		{"INTERLOK_HA_PORT=tcp://10.96.0.7:8710", ""},
		{"INTERLOK_HA_IMAGE=v1", ""},
		{"INTERLOK_NAME=a", ""},
		{"FAILOVER_QUORUM=2", ""},
	} {
		src := source()
		src.Environ = append(src.Environ, tt.variable)
		_, err := Load(src)
		if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), "write "+tt.want+" ") {
			t.Errorf("%s: got %v, want %q", tt.variable, err, tt.want)
		}
	}
	src := source() // set in the environment of COMMAND
	src.Environ = append(src.Environ, "INTERLOK_HA_CLUSTER=orders", "INTERLOK_HA_ID=2f", "INTERLOK_HA_INSTANCE=a", "INTERLOK_HA_TOKEN=1", "INTERLOK_HA_TOKEN_FILE=/x", "INTERLOK_HA_EPOCH=1", "INTERLOK_HA_SOCKET=/s", "INTERLOK_HA_RUN=1")
	if _, err := Load(src); err != nil {
		t.Errorf("inside COMMAND: %v", err)
	}
}

// Values as other formats have them: what would silently mean something else is
// told of, and what cannot be meant is refused.
func TestSlips(t *testing.T) {
	for _, tt := range []struct{ line, warning, fault string }{
		{`failover.cluster="orders"`, "failover.cluster: quotes are part of a value: leave them out", ""},
		{"failover.cluster='orders'", "quotes are part of a value", ""},
		{"failover.cluster=orders # site 1", "a # after a value is part of it", ""},
		{"failover.cluster=orders;", "a ; or a , is part of a name", ""},
		{"failover.cluster=orders ; site 1", "a ; or a , is part of a name", ""},
		{"failover.cluster=orders,", "a ; or a , is part of a name", ""},
		{"failover.voters=a,b;c;\nfailover.name=a\nfailover.quorum=2\nfailover.key=none", "", ""},
		{"failover.cluster=“orders”", "quotes are part of a value", ""},
		{"failover.cluster=„orders“", "quotes are part of a value", ""},
		{"failover.cluster==orders", "write one =", ""},
		{"failover.cluster := orders", "write one =", ""},
		{"failover.retries => 5", "", "from 2 to 1000; the first = or : ends the key"},
		{"failover.cluster=orders \\\nfailover.quorum=2", "failover.cluster: another key is part of the value", ""},
		{"failover.state.dir=/var/lib/x\\\nfailover.quorum = 2", "another key is part of the value", ""},
		{"failover.cluster=orders, failover.quorum=2", "a ; or a , is part of a name", ""},
		{"failover.health.command=interlok-ha config show --set failover.name=a", "", ""},
		{"export failover.cluster=orders", "b.properties:1: export: it has no effect; write failover.cluster if", ""},
		{"set failover.cluster = orders", "set: it has no effect; write failover.cluster if", ""},
		{"java.args=-Dx=1", "", ""},
		{`failover.state.dir="/var/lib/x"`, "quotes are part of a value", ""},
		{"failover.health.command='check' \"a b\"", "", ""},
		{"failover.health.command=check # each minute", `no shell runs the command, so "#" is passed to it unchanged`, ""},
		{"failover.health.command=sh -c 'test -e ${X}'", "", ""},
		{"failover.health.command=curl -f localhost:8080/health | grep -q ok", `no shell runs the command, so "|" is passed to it unchanged`, ""},
		{"failover.health.command=test -e a && test -e b", `"&&" is passed to it`, ""},
		{"failover.health.command=check >/dev/null 2>&1", `">/dev/null" is passed to it`, ""},
		{"failover.health.command=check 2>/dev/null", `"2>/dev/null" is passed to it`, ""},
		{"failover.health.command=sh -c '$HOME/check'", "", ""},
		{"failover.health.command=test -e $HOME/up", `"$HOME/up" is passed to it`, ""},
		{`failover.health.command=test -e "${HOME}/up"`, `"${HOME}/up" is passed to it`, ""},
		{"failover.health.command=test -e ~/up", `"~/up" is passed to it`, ""},
		{"failover.health.command=bash -ec \"test -e $HOME/up && check | grep -q '~'\"", "", ""},
		{"failover.health.command=awk '$2 > 1 { exit 1 }' /proc/loadavg", "", ""},
		{"failover.health.command=curl -f http://localhost/up?a=1&b=~2", "", ""},
		{"failover.name=Zoe's", "", ""},
		{"failover.interface=eth0,eth1", "", ""},
		{"failover.retries=5 # as at site 1", "", "from 2 to 1000; a # after a value is part of it"},
		{`failover.retries="5"`, "", "from 2 to 1000; quotes are part of a value"},
		{"failover.name=${HOSTNAME}", "", `"${HOSTNAME}" is not expanded; write the value itself, or give it with --set or INTERLOK_HA_FAILOVER_NAME`},
		{"failover.name=node-$HOSTNAME", "", `"$HOSTNAME" is not expanded`},
		{"failover.cluster={{ cluster }}", "", "is not expanded"},
		{"failover.peers=a;${PEER}:2710", "", "is not expanded"},
		{"failover.witness=mysql://app:Pa$sword@db/orders", "", "a variable, which is not expanded; write the value " +
			"itself, and in a URL $ as %24"},
		{"failover.state.dir=$HOME/state", "", "is not expanded"},
		{"failover.state.dir=~/state", "", "~ is not expanded; write the whole path"},
		{"failover.state.dir=~", "", "~ is not expanded"},
		{"failover.state.dir=~state", "", ""},
	} {
		in(t, map[string]string{"b.properties": tt.line + "\n"})
		src := source()
		src.File = "b.properties"
		s, err := Load(src)
		if tt.fault != "" {
			if err == nil || !strings.Contains(err.Error(), tt.fault) {
				t.Errorf("%s: got %v, want %q", tt.line, err, tt.fault)
			}
			continue
		}
		if err != nil {
			t.Errorf("%s is refused: %v", tt.line, err)
			continue
		}
		got := strings.Join(textsOf(s.Warnings), "\n")
		if (got == "") != (tt.warning == "") || !strings.Contains(got, tt.warning) {
			t.Errorf("%s: warnings %q, want %q", tt.line, got, tt.warning)
		}
	}
}

// State that was kept in a folder called ~ is found again.
func TestFolderCalledHome(t *testing.T) {
	in(t, map[string]string{"b.properties": "failover.state.dir=~/state\n"})
	if err := os.MkdirAll("~/state", 0o700); err != nil {
		t.Fatal(err)
	}
	src := source()
	src.File = "b.properties"
	if s, err := Load(src); err != nil || s.StateDir != "~/state" {
		t.Errorf("got %v, %v", s, err)
	}
}

func TestNearest(t *testing.T) {
	for _, tt := range []struct{ wrong, want string }{
		{"failover.dealy", "failover.delay"},
		{"failover.retry", "failover.retries"},
		{"failover.slave.postion", "failover.slave.position"},
		{"failover.workload.fence", "failover.workload.fence.timeout"},
	} {
		if got := nearestKey(tt.wrong); got != tt.want {
			t.Errorf("nearest(%.40s) = %s, want %s", tt.wrong, got, tt.want)
		}
	}
	for _, tt := range []struct {
		a, b string
		want int
	}{{"", "", 0}, {"", "ab", 2}, {"ab", "", 2}, {"delay", "dealy", 2}, {"kitten", "sitting", 3}, {"abc", "abc", 0}} {
		if got := editDistance(tt.a, tt.b); got != tt.want {
			t.Errorf("distance(%q, %q) = %d, want %d", tt.a, tt.b, got, tt.want)
		}
	}
}

func TestXMLInPlaceOfPropertiesGetsAWarning(t *testing.T) {
	for text, want := range map[string]bool{
		"\ufeff<?xml version=\"1.0\"?>\n<ehcache/>\n": true,
		"\n  <ehcache>\n":                   true,
		"# <ehcache>\nadapter=<adapter/>\n": false,
	} {
		in(t, map[string]string{"file": text})
		src := source()
		src.File = "file"

		s, err := Load(src)
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Contains(strings.Join(textsOf(s.Warnings), "\n"), "file: it looks like XML"); got != want {
			t.Errorf("%q has the warnings %q; want one about XML: %v", text, s.Warnings, want)
		}
	}
}
