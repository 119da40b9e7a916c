package setup

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/network/probe"
)

// expect checks that an error contains a text, or that there is none if the text is empty.
func expect(t *testing.T, what any, err error, text string) {
	t.Helper()
	if (err == nil) != (text == "") || !strings.Contains(fmt.Sprint(err), text) {
		t.Errorf("%v: %v, want %q", what, err, text)
	}
}

func TestArgsLineCanBeReadAgain(t *testing.T) {
	command := []string{"/bin/echo", `a 'b' "c" \d \\ \' $HOME %n ` + "`e`", "", ";", "ü"}
	if got, ok := parseArgsLine(argsLine(command)); !ok || !slices.Equal(got, command) {
		t.Errorf("the parsed command = %q, %v, want %q, true", got, ok, command)
	}
	for _, line := range []string{`ARGS="--set failover.name=a -- x"`, `ARGS="-- x \"a b\""`, `ARGS="-- x a'b c'"`} {
		if got, ok := parseArgsLine(line); ok {
			t.Errorf("%s is read as %q", line, got)
		}
	}
}

func TestCommandsThatTheServiceCouldNotRun(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has the service")
	}
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("PATH", dir+":/usr/bin:/bin")
	for _, name := range []string{"orders.sh", "orders"} {
		if err := os.WriteFile(name, nil, 0o700); err != nil { //nolint:gosec // it is a program
			t.Fatal(err)
		}
	}
	for command, want := range map[string]string{
		"sh,-c,true":          "",
		"sh,-c,/bin/sh /a.sh": "",
		"sh -c true":          "there is no program",
		"sh,orders.sh":        "starts in /",
		"sh,--file=orders.sh": "starts in /",
		"orders.sh":           "another PATH",
		"sh,orders":           "starts in /",
		"echo,--queue,orders": "",
		"sh,-e,/no/such.sh":   "script of COMMAND is missing",
		"echo,run,/app/in.py": "",
		"echo,/var/new.log":   "",
	} {
		m := &Machine{Starts: true, loaded: &config.Settings{}, service: map[string]string{"PrivateTmp": "no"}}
		m.plan.Command = strings.Split(command, ",")
		expect(t, command, m.checkCommand(t.Context()), want)
	}
	if strings.HasPrefix(dir, "/tmp/") {
		expect(t, dir, new(Machine).checkArguments([]string{filepath.Join(dir, "orders.sh")}), "hides home")
		bound := map[string]string{"BindReadOnlyPaths": dir}
		expect(t, bound, CheckInstalled(t.Context(), bound, "COMMAND", []string{filepath.Join(dir, "orders.sh")}), "")
	}
}

func TestServiceOf(t *testing.T) {
	for file, want := range map[string]string{
		"/etc/interlok-ha/bootstrap.properties":     Service,
		"/etc/interlok-ha/web/bootstrap.properties": "interlok-ha@web.service",
		"/etc/interlok-ha/other.properties":         "",
		"/srv/web/bootstrap.properties":             "",
	} {
		if got := ServiceOf(file); got != want && runtime.GOOS == "linux" {
			t.Errorf("ServiceOf(%q) = %q, want %q", file, got, want)
		}
	}
}

func TestRunningServiceWouldIgnoreNewFiles(t *testing.T) {
	m := &Machine{Starts: true, service: map[string]string{"ActiveState": "active"}}
	expect(t, "no new file", m.checkStart(), "")
	m.files = []file{{path: argsFile}}
	expect(t, "a new command", m.checkStart(), "already runs")
}

func TestAnswersOfPeers(t *testing.T) {
	stranger, off := peerAnswer{err: probe.ErrOtherKey}, peerAnswer{err: errors.New("no answer")}
	for _, tt := range []struct {
		answers []peerAnswer
		first   bool
		want    string
	}{
		{[]peerAnswer{off, off}, true, ""},
		{[]peerAnswer{off, stranger}, true, "another key already runs"},
		{[]peerAnswer{{name: "a"}, stranger}, false, ""},
		{[]peerAnswer{stranger, stranger}, false, "another key than the token"},
		{[]peerAnswer{{name: "b"}, off}, false, "already has the name b"},
	} {
		m := &Machine{loaded: &config.Settings{Name: "b", Election: config.Election{Quorum: 2}}}
		expect(t, tt, m.checkAnswers(tt.answers, tt.first), tt.want)
	}
}

func TestRulesAreForTheActiveFirewall(t *testing.T) {
	const chains = `{"nftables": [{"metainfo": {}},
		{"chain": {"family": "inet", "table": "fw", "name": "in", "type": "filter", "hook": "input"}},
		{"chain": {"family": "ip6", "table": "six", "name": "in", "type": "filter", "hook": "input"}},
		{"chain": {"family": "ip", "table": "filter", "name": "INPUT", "type": "filter", "hook": "input"}}]}`
	for _, tt := range []struct {
		ufw     string
		outputs map[string]string
		rules   int
		first   string
	}{
		{"ENABLED=no\n", map[string]string{"nft": chains, "iptables": "-P INPUT ACCEPT"}, 2,
			"nft 'insert rule inet fw in "},
		{"", map[string]string{"iptables": "-P INPUT DROP"}, 2, "iptables -I INPUT -s 192.0.2.2 "},
		{"", map[string]string{"nft": chains, "iptables": "-P INPUT DROP"}, 4, "iptables "},
		{"ENABLED=yes\n", map[string]string{"iptables": "-P INPUT DROP"}, 2, "ufw "},
		{"", map[string]string{"nft": chains, "firewall-cmd": "running"}, 6, "firewall-cmd --add-rich-rule"},
	} {
		here := findFirewall(false, tt.ufw, func(command ...string) string { return tt.outputs[command[0]] })
		got := firewallFor([]netip.Addr{netip.MustParseAddr("192.0.2.2")}, 2710, 2711, here).Commands
		if len(got) != tt.rules || !strings.HasPrefix(got[0], tt.first) {
			t.Errorf("with %v the commands = %q, want %d that begin with %q", tt.outputs, got, tt.rules, tt.first)
		}
		if all := strings.Join(got, "\n"); strings.Contains(all, "reload") {
			t.Errorf("a reload discards the rules that are not permanent:\n%s", all)
		}
	}
}

// nft refuses rules for a table that does not exist, and firewall-cmd all rules while firewalld is stopped.
func TestNoRulesWithoutAnActiveFirewall(t *testing.T) {
	for _, installed := range []string{"nft", "firewall-cmd"} {
		dir := t.TempDir()
		t.Setenv("PATH", dir)
		if err := os.WriteFile(filepath.Join(dir, installed), nil, 0o700); err != nil {
			t.Fatal(err)
		}
		here := findFirewall(false, "", func(...string) string { return "" })
		got := firewallFor([]netip.Addr{netip.MustParseAddr("192.0.2.2")}, 2710, 2711, here)
		if len(got.Commands) > 0 || !strings.Contains(got.How, "no rules are needed") {
			t.Errorf("with %s installed: %+v", installed, got)
		}
	}
}

func TestNextStepsOfASecondCluster(t *testing.T) {
	m := &Machine{File: SystemDir + "/web/" + SettingsFile, loaded: &config.Settings{Cluster: "web"}}
	m.plan.Command = []string{"/bin/web"}
	want := []string{`add to /etc/default/interlok-ha-web: ARGS="-- /bin/web"`,
		"systemctl enable --now interlok-ha@web.service"}
	if got := m.nextWithPackage(); !slices.Equal(got, want) && runtime.GOOS == "linux" {
		t.Errorf("the next commands = %q, want %q", got, want)
	}
}

func TestAdviceToBeginAfreshNamesTheClusterThatItDeletes(t *testing.T) {
	dir := t.TempDir()
	installed := map[string]string{
		SettingsFile: settingsText(map[string]string{keyCluster: "orders"}),
		KeyFile:      strings.Repeat("a", 43) + "=\n",
	}
	for name, text := range installed {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	for cluster, wantEnd := range map[string]string{
		"orders":  ", and then this again",
		"billing": `; but that deletes the cluster "orders" from this machine, so do not do it to add "billing"`,
	} {
		m := &Machine{loaded: &config.Settings{Cluster: cluster}}
		m.File = filepath.Join(dir, SettingsFile)

		refusal, ok := errors.AsType[*admin.Error](m.findFiles(dir, false))

		if !ok || !strings.HasSuffix(refusal.Mend, wantEnd) {
			t.Errorf("refusal to join %s = %#v, want a hint that ends with %q", cluster, refusal, wantEnd)
		}
	}
}
