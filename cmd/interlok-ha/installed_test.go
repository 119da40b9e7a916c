package main

import (
	"bytes"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// installTwoClusters sets up a machine for orders, its first cluster, and for billing. It returns their files.
func installTwoClusters(t *testing.T) (orders, billing string) {
	machineRoot = t.TempDir()
	t.Cleanup(func() { machineRoot = "/" })

	install := func(dir, cluster string) string {
		file := filepath.Join(machineRoot, dir, "bootstrap.properties")
		text := "# Written by interlok-ha init or join.\nfailover.cluster = " + cluster + "\n" +
			"failover.quorum = 2\nfailover.key = none\nfailover.witness = etcd://127.0.0.1:1/" + cluster + "\n"
		if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}
	return install("etc/interlok-ha", "orders"), install("etc/interlok-ha/billing", "billing")
}

func TestInstalledSettingsAreThoseOfTheNamedCluster(t *testing.T) {
	orders, billing := installTwoClusters(t)

	for set, want := range map[string]string{
		"failover.name=a":          orders,
		"failover.cluster=orders":  orders,
		"failover.cluster=billing": billing,
		"failover.cluster=biling":  "",
	} {
		if got, _ := installedSettings([]string{set}); got != want {
			t.Errorf("file for %s = %q, want %q", set, got, want)
		}
	}
}

func TestWitnessInitReadsTheInstalledFileOnlyWithoutAWitness(t *testing.T) {
	orders, billing := installTwoClusters(t)

	for sets, want := range map[string]string{
		"":                         orders,
		"failover.cluster=billing": billing,
		"failover.quorum=2 failover.witness=etcd://127.0.0.1:1/own": "",
	} {
		s, err := new(app).loadWithWitness(strings.Fields(sets), nil)
		if err != nil {
			t.Fatalf("with %q: %v", sets, err)
		}
		if s.File() != want {
			t.Errorf("file that is read with %q = %q, want %q", sets, s.File(), want)
		}
	}
}

func TestConfigShowNamesTheFileThatItHasNotRead(t *testing.T) {
	_, billing := installTwoClusters(t)
	var stdout, stderr bytes.Buffer
	a := &app{stdout: &stdout, stderr: &stderr}

	a.execute(t.Context(), []string{"config", "show", "--cluster", "billing"})

	if want := "interlok-ha config show " + billing; !strings.Contains(stderr.String(), want) {
		t.Errorf("standard error = %q, want %q in it", &stderr, want)
	}
	if strings.Contains(stdout.String(), billing) {
		t.Errorf("the output has settings of the file:\n%s", &stdout)
	}
}

func TestDoctorDoesNotTakeTheFirstClustersFileForAnUnknownCluster(t *testing.T) {
	installTwoClusters(t)
	sessions, err := os.MkdirTemp("", "run") // The path of a socket has to be short.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(sessions) })
	a := &app{environ: []string{"XDG_RUNTIME_DIR=" + sessions}}

	if a.namesClusterWithoutFile([]string{"failover.cluster=biling"}, "biling") {
		t.Error("the file is refused, although its service passes that name as a flag")
	}
	if !a.namesClusterWithoutFile([]string{"failover.cluster=biling"}, "orders") {
		t.Error("the file of the stopped first cluster is taken for that of another")
	}

	dir := filepath.Join(sessions, "interlok-ha", "orders")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	orders, err := net.Listen("unix", filepath.Join(dir, "a.sock"))
	if err != nil {
		t.Fatal(err)
	}
	defer orders.Close()

	for sets, want := range map[string]bool{
		"":                         false,
		"failover.cluster=orders":  false,
		"failover.cluster=billing": false,
		"failover.cluster=biling":  true,
		"failover.cluster=biling failover.port=2720": false,
	} {
		if got := a.namesClusterWithoutFile(strings.Fields(sets), ""); got != want {
			t.Errorf("with %q, the file is refused = %v, want %v", sets, got, want)
		}
	}
}
