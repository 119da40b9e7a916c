package setup

import (
	"fmt"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
)

func settingsWith(t *testing.T, pairs ...string) *config.Settings {
	t.Helper()
	settings := map[string]string{keyPeers: "203.0.113.1;203.0.113.2", keyQuorum: "2"}
	for pair := range slices.Chunk(pairs, 2) {
		settings[pair[0]] = pair[1]
	}
	s, err := loadSettings(settings)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func TestForesee(t *testing.T) {
	for _, tt := range [][]string{
		{"", keyWitness, "postgres://u@203.0.113.3/db"},
		{"majority", keyWitness, "postgres://u:p@203.0.113.2:5432/db"},
		{"majority", keyWitness, "mysql://u@localhost/db"},
		{"", keyWitness, "etcd://203.0.113.1:2379,203.0.113.2:2379,203.0.113.3:2379/p"},
		{"witness.files", keyWitness, "postgres://u@203.0.113.3/db?passfile=/no/file"},
		{"health.on", keyHealth, "/bin/sh"},
		{"", keyHealth, "/bin/sh", keyHealthOn, "all"},
		{"health.command", keyHealth, "/bin/sh /no/check.sh", keyHealthOn, "master"},
		{"fence.command notify.command", keyFence, "/no/fence", keyNotify, "no-mailer"},
		{"notify.command", keyFence, "/no/fence", keyNotify, "/no/mailer", keyCandidate, "false"},
	} {
		var got []string
		for _, f := range (Site{Settings: settingsWith(t, tt[1:]...), Offline: true}).
			RunChecks(t.Context(), "firewall") {
			got = append(got, f.Check)
			if f.Weight == Obstacle {
				t.Errorf("%v is refused, want only a warning", tt[1:])
			}
		}
		if strings.Join(got, " ") != tt[0] {
			t.Errorf("%v: found %v, want %q", tt[1:], got, tt[0])
		}
	}
}

func TestDirectoriesThatStayBehind(t *testing.T) {
	dirs := dataDirs(map[string]string{
		"StateDirectory": "shop interlok-ha/web",
		"ReadWritePaths": "-/run/shop /var/log/shop /srv/nfs/a /srv/nfs/local/a -/srv/nfs2 /srv/moves/a",
	})
	const mounts = "/dev/a / ext4 rw\nfiler:/ /srv/nfs nfs4 rw\n/dev/b /srv/nfs/local xfs rw\n"
	got := fmt.Sprint(localDirs(dirs, []string{"/srv/moves"}, mounts))
	if want := "[/srv/nfs/local/a /srv/nfs2 /var/lib/shop]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestZoneOfFirewalld(t *testing.T) {
	const active = "internal\n  interfaces: eth1 vlan+\npublic (default)\n  interfaces: eth0\n" +
		"work\n  sources: 203.0.113.128/25"
	for card, want := range map[string]string{"eth0": "public", "eth1": "internal", "vlan7": "internal", "eth2": ""} {
		if got := zoneOf(active, netip.MustParseAddr("203.0.113.1"), card); got != want {
			t.Errorf("%s is in %q, want %q", card, got, want)
		}
	}
	here := localFirewall{tool: "firewall-cmd", zones: active + " 127.0.0.2\nzero\n  interfaces: lo"}
	rules := firewallFor([]netip.Addr{netip.MustParseAddr("127.0.0.2")}, 2710, 2711, here).Commands
	if !strings.Contains(rules[0], " --zone=work ") {
		t.Errorf("the rule is not for the zone of the source: %s", rules[0])
	}
}

func TestSubcommandsMeanTheFirstCluster(t *testing.T) {
	const ofInit = writtenBy + "\nfailover.cluster.id = 1\nfailover.cluster = web\n"
	for _, tt := range []struct{ settings, running, want string }{
		{ofInit, "mail trial web", "web"},
		{ofInit, "mail", ""},
		{writtenBy, "mail web", "web"},
		{sampleSettings, "mail", "mail"},
	} {
		root := t.TempDir()
		put(t, filepath.Join(root, SystemDir, SettingsFile), tt.settings)
		put(t, filepath.Join(root, SystemDir, "mail", SettingsFile), "")
		var running []adminclient.Found
		for name := range strings.FieldsSeq(tt.running) {
			running = append(running, adminclient.Found{Cluster: name})
		}
		got := ""
		for _, f := range OfFirstCluster(root, running) {
			got += f.Cluster
		}
		if got != tt.want {
			t.Errorf("%+v: got %q", tt, got)
		}
	}
}

func TestAMailQueueIsAmongTheUsualDirectories(t *testing.T) {
	got := fmt.Sprint(usualDirs(map[string]string{"Id": "postfix@-.service", "WorkingDirectory": "-/srv"}))
	if want := "[/var/lib/postfix /var/spool/postfix /srv]"; got != want {
		t.Errorf("the directories are %s, want %s", got, want)
	}
}
