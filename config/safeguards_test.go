package config

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// faultsOf loads settings that are written without their prefix, and returns the text of each fault.
func faultsOf(src Source, sets string) []string {
	for set := range strings.FieldsSeq(sets) {
		src.Sets = append(src.Sets, "failover."+set)
	}
	if _, err := Load(src); err != nil {
		return strings.Split(err.Error(), "\n")
	}
	return nil
}

func TestClusterNeedsQuorumAndKey(t *testing.T) {
	in(t, map[string]string{"key": testKey})
	const noQuorum, noKey = "failover.quorum: missing", "failover.key: missing"

	for sets, want := range map[string]string{
		"":                                    "",
		"cluster=shop":                        "",
		"quorum=0":                            "",
		"peers=a;b;c":                         noQuorum + "|" + noKey,
		"peers=a;b;c key.file=key":            "write failover.quorum = 2 on all machines",
		"peers=a;b;c;d;e key.file=key":        "write failover.quorum = 3 on all machines",
		"peers=a;b;c quorum=0":                "write failover.key.file = key",
		"peers=a;b;c quorum=0 key=none":       "",
		"peers=a;b;c quorum=2 key.file=key":   "",
		"quorum=2":                            noKey + ", failover.quorum needs it",
		"cluster.id=1a":                       noKey + ", failover.cluster.id needs it",
		"witness=etcd://h:1":                  "it has a vote|" + noKey + ", failover.witness needs it",
		"interface=lo quorum=2 cluster.id=1a": "",
		"interface=lo peers=localhost:1;::1":  "",
		"interface=lo peers=192.0.2.1":        noQuorum + "|" + noKey,
		"peers=127.0.0.1":                     noQuorum + "|" + noKey,
	} {
		if got := faultsOf(source("failover.state.dir=state"), sets); !match(got, want) {
			t.Errorf("%q has the faults %q, want %q", sets, got, want)
		}
	}
}

func TestInstanceWithStateIsAdvisedOnlyToDecline(t *testing.T) {
	home := t.TempDir()
	dir := filepath.Join(home, "interlok-ha", "default", "a")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(dir, "state.0"), "", 0o600)

	// A new id names another directory, to which the instance moves its state.
	for _, sets := range []string{"peers=a;b;c", "peers=a;b;c cluster.id=1a"} {
		got := faultsOf(Source{Hostname: "a", Environ: []string{"XDG_STATE_HOME=" + home}}, sets)
		all := strings.Join(got, "\n")

		declines := match(got, "write failover.quorum = 0|write failover.key = none")
		if !declines || strings.Contains(all, "quorum = 2") || strings.Contains(all, "key.file") {
			t.Errorf("%q has the faults %q, want only the lines that decline", sets, got)
		}
	}
}

func TestDeclinedKeyIsNoKey(t *testing.T) {
	s, err := Load(source("failover.key=none"))
	if err != nil || len(s.Keys) > 0 || len(s.Warnings) > 0 {
		t.Errorf("got %+v and the error %v, want neither keys nor warnings", s, err)
	}
}
