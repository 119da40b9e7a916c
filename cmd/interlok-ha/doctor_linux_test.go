package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminserver"
	"github.com/interlok-ha/interlok-ha/test/system"
)

// doctorsMachine sets up a machine without systemd. Its first cluster is installed in systemFile, and has a running
// instance with the given words of newFake. The result is the environment of a command there.
func doctorsMachine(t *testing.T, words ...string) (environ []string) {
	sockets := system.SocketDir(t)
	t.Setenv("DBUS_SYSTEM_BUS_ADDRESS", "unix:path="+filepath.Join(sockets, "no-bus"))
	t.Setenv("PATH", sockets)

	before := systemFile
	t.Cleanup(func() { systemFile = before })
	systemFile, _ = installTwoClusters(t)
	writeSettingsOf(t, "orders", systemFile)

	node, path, err := newFake(filepath.Join(sockets, "interlok-ha"), append([]string{"orders/a"}, words...))
	if err != nil {
		t.Fatal(err)
	}
	server, err := adminserver.New(adminserver.Config{Node: node, SocketPath: path})
	if err != nil {
		t.Fatal(err)
	}

	ended := make(chan error)
	go func() { ended <- server.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil && !errors.Is(err, context.Canceled) {
			t.Error(err)
		}
	})

	for end := time.Now().Add(time.Minute); ; time.Sleep(time.Millisecond) {
		if _, err := adminclient.New(path).Status(t.Context()); err == nil {
			break
		} else if time.Now().After(end) {
			t.Fatal(err)
		}
	}
	return []string{"XDG_RUNTIME_DIR=" + sockets}
}

// quickHeartbeats is a setting that shortens a call of doctor, which listens to the group for two heartbeats.
const quickHeartbeats = "failover.delay=20"

func writeSettingsOf(t *testing.T, cluster, file string) {
	text := "# Written by interlok-ha init or join.\nfailover.interface = lo\nfailover.cluster = " + cluster +
		"\nfailover.state.dir = " + filepath.Join(t.TempDir(), "state") + "\n" + quickHeartbeats
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func callDoctor(t *testing.T, environ []string, args ...string) (output string, code int) {
	var out bytes.Buffer
	a := &app{stdout: &out, stderr: new(bytes.Buffer), environ: environ}
	code = a.execute(t.Context(), append([]string{"doctor"}, args...))
	return out.String(), code
}

func wantDoctor(t *testing.T, environ []string, wantCode int, want string, args ...string) {
	t.Helper()
	if got, code := callDoctor(t, environ, args...); code != wantCode || !strings.Contains(got, want) {
		t.Errorf("doctor %q exits with %d, and prints:\n%s\nwant %d and %q", args, code, got, wantCode, want)
	}
}

func TestDoctorBlamesTheClustersNameOnlyForFailuresWithoutAFile(t *testing.T) {
	environ := doctorsMachine(t, "problem")
	wantDoctor(t, environ, 1, "nobody works")
	wantDoctor(t, environ, 0, "it does not run here yet", "--cluster", "biling")

	environ = append(environ, "INTERLOK_HA_FAILOVER_QUORUM=two")
	wantDoctor(t, environ, 1, "no file of that cluster is installed", "--cluster", "biling")
	wantDoctor(t, environ, 1, "INTERLOK_HA_FAILOVER_QUORUM", "--cluster", "biling", systemFile)
}

func TestDoctorChoosesItsFile(t *testing.T) {
	environ := doctorsMachine(t)
	wantFile := func(want string, args ...string) {
		t.Helper()
		output, _ := callDoctor(t, environ, append(args, "-o", "json")...)
		var got doctorResult
		if err := json.Unmarshal([]byte(output), &got); err != nil || got.File != want {
			t.Errorf("file of doctor %q = %q, %v, want %q", args, got.File, err, want)
		}
	}

	billing := filepath.Join(filepath.Dir(systemFile), "billing", "bootstrap.properties")
	writeSettingsOf(t, "billing", billing)
	wantFile(billing, "--cluster", "billing")
	wantFile(billing, filepath.Dir(billing))
	wantFile(systemFile, "--cluster", "biling")
	wantFile("missing", "missing", "--name", "a")

	// A container has its settings in flags or variables. The wrong value ends the examination early.
	if err := os.Remove(systemFile); err != nil {
		t.Fatal(err)
	}
	wantFile(systemFile)
	wantFile("", "--set", "failover.quorum=two")
	environ = append(environ, "INTERLOK_HA_FAILOVER_QUORUM=two")
	wantFile("")
}

func TestDoctorRecognisesTheExampleOfThePackage(t *testing.T) {
	environ := doctorsMachine(t)
	example, err := os.ReadFile("../../packaging/bootstrap.properties")
	if err := errors.Join(err, os.WriteFile(systemFile, example, 0o600)); err != nil {
		t.Fatal(err)
	}
	wantDoctor(t, environ, 1, "has no key")

	// Flags can make the example usable.
	wantDoctor(t, environ, 0, "of cluster orders", "--set", "failover.key.file=", "--set", "failover.interface=lo",
		"--set", "failover.state.dir="+filepath.Join(t.TempDir(), "state"), "--set", quickHeartbeats)
}

func TestDoctorExaminesTheServiceThatReadsItsFile(t *testing.T) {
	environ := doctorsMachine(t)
	const script = `#!/bin/sh
[ "$4" = interlok-ha.service ] && printf '%s\n' Id=$4 LoadState=loaded ActiveState=active UnitFileState=disabled`
	if err := os.WriteFile(filepath.Join(os.Getenv("PATH"), "systemctl"), []byte(script), 0o700); err != nil {
		t.Fatal(err)
	}

	const want = "systemctl enable interlok-ha"
	if got, _ := callDoctor(t, environ); !strings.Contains(got, want) {
		t.Errorf("doctor prints:\n%s\nwant %q", got, want)
	}
}

func TestDoctorReportsThatItsOutputWasLost(t *testing.T) {
	reader, writer := io.Pipe()
	_ = reader.Close()

	var stderr bytes.Buffer
	a := &app{stdout: writer, stderr: &stderr, environ: doctorsMachine(t, "problem")}
	a.execute(t.Context(), []string{"doctor"})
	if got := stderr.String(); !strings.Contains(got, io.ErrClosedPipe.Error()) {
		t.Errorf("error = %q, want that of the output", got)
	}
}
