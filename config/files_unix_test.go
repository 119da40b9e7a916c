//go:build unix

package config

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
	"golang.org/x/sys/unix"
)

// A pipe without a writer holds nobody up, and a device is not read without end.
func TestNotRegular(t *testing.T) {
	in(t, map[string]string{"pipe/b.properties": "", "b.properties": ""})
	for _, name := range []string{"fifo", "pipe/adp-profiler.properties"} {
		if err := unix.Mkfifo(name, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, name := range []string{"fifo", "/dev/zero", "/dev/null", "pipe/b.properties"} {
		src := source()
		src.File = name
		if _, err := Load(src); !errors.Is(err, smallfile.ErrNotRegular) {
			t.Errorf("%s: got %v", name, err)
		}
	}
	for _, key := range []string{"failover.key.file", "failover.admin.token.file"} {
		_, err := Load(source(key + "=fifo"))
		if faults, ok := errors.AsType[Faults](err); !ok || len(faults) != 1 || faults[0].Key != key {
			t.Errorf("%s: got %v", key, err)
		}
	}
	if _, err := Load(source("failover.admin.listen=127.0.0.1:0", "failover.admin.tls.cert=fifo", "failover.admin.tls.key=fifo")); err == nil {
		t.Error("a pipe is taken for a certificate")
	}
}

// A token or a key that another user could replace is none.
func TestFilesOfAnother(t *testing.T) {
	if unix.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	in(t, map[string]string{"token": testToken, "key": testKey})
	for name, sets := range map[string][]string{
		"token": {"failover.admin.listen=127.0.0.1:0", "failover.admin.token.file=token"},
		"key":   {"failover.key.file=key"},
	} {
		if err := unix.Chown(name, 12345, -1); err != nil {
			t.Fatal(err)
		}
		_, err := Load(source(sets...))
		if err == nil || !strings.Contains(err.Error(), name+" belongs to user 12345") {
			t.Errorf("%s: got %v", name, err)
		}
		// Root checks what the service's user has; to run it as root would be wrong.
		src := source(sets...)
		src.Root, src.Check = true, true
		if _, err := Load(src); err != nil {
			t.Errorf("%s, checked by root: %v", name, err)
		}
	}
}

// Settings name commands to run: whoever can change them can run any.
func TestSettingsOfOthers(t *testing.T) {
	if unix.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	const nobody = 12345
	for _, tt := range []struct {
		mode     uint32
		uid, gid int
		want     string // part of the fault; empty: none
	}{
		{0o644, 0, 0, ""},
		{0o444, 0, nobody, ""},
		{0o664, 0, 0, ""}, // the group of its user alone
		{0o664, 0, nobody, "run chmod go-w b.properties"},
		{0o646, 0, 0, "others can change b.properties (mode 0646)"},
		{0o600, nobody, nobody, "b.properties belongs to user 12345, who could change it; run chown 0 b.properties, or interlok-ha as that user"},
	} {
		for _, name := range []string{"b.properties", profilerFiles[0]} {
			in(t, map[string]string{"b.properties": "", profilerFiles[0]: ""})
			if err := errors.Join(unix.Chown(name, tt.uid, tt.gid), unix.Chmod(name, tt.mode)); err != nil {
				t.Fatal(err)
			}
			src := source()
			src.File = "b.properties"
			_, err := Load(src)
			want := strings.ReplaceAll(tt.want, "b.properties", name)
			if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s %04o %d:%d: got %v, want %q", name, tt.mode, tt.uid, tt.gid, err, want)
			}
		}
	}
}

// The group that a user has for himself is no other.
func TestOwnGroup(t *testing.T) {
	if unix.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	in(t, map[string]string{"f": ""})
	for _, tt := range []struct {
		uid, gid int
		want     bool
	}{{1, 1, true}, {1, 2, false}, {12345, 12345, true}, {12345, 12346, false}} { // 1 and 2 have names, or none has
		if err := unix.Chown("f", tt.uid, tt.gid); err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat("f"); err != nil || ownGroup(info) != tt.want {
			t.Errorf("%d:%d: ownGroup = %v (%v), want %v", tt.uid, tt.gid, !tt.want, err, tt.want)
		}
	}
}

// The owner of a file that was mounted into a container is somebody outside.
func TestMounted(t *testing.T) {
	in(t, map[string]string{"mark": ""})
	inside, err := os.Stat("/")
	if err != nil {
		t.Fatal(err)
	}
	outside, err := os.Stat("/dev/null") // of another file system everywhere
	if err != nil {
		t.Fatal(err)
	}
	if !mounted(outside, "none", "mark") || mounted(outside, "none") || mounted(inside, "mark") {
		t.Errorf("outside %v, without a mark %v, inside %v", mounted(outside, "none", "mark"), mounted(outside, "none"), mounted(inside, "mark"))
	}
}

// A Secret of Kubernetes is mounted read-only, so the advice chmod is not enough.
func TestOpenSettingsInContainer(t *testing.T) {
	in(t, map[string]string{"mark": ""})
	before := containerMarks
	containerMarks = []string{"mark"}
	t.Cleanup(func() { containerMarks = before })

	open, err := os.Stat("/dev/null") // All users can read it, and it is of another file system.
	if err != nil {
		t.Fatal(err)
	}
	fault := secretInOpenFile(&keySpec{Name: keySetting}, testKey, "b.properties", open)
	if fault == nil || !strings.Contains(fault.Instead, "defaultMode: 0440") {
		t.Errorf("the fault is %v, want the mode of a Secret in it", fault)
	}
}

// Kubernetes and systemd hand over a secret as a file of root's that a group can read.
func TestSecretOfRoot(t *testing.T) {
	if unix.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	const user, stranger = 65532, 12345
	for _, tt := range []struct {
		mode     uint32
		uid, gid int
		want     string // the remedy; empty: the key is accepted
	}{
		{0o440, 0, unix.Getegid(), ""},
		{0o440, 0, stranger, "run chmod 600 key and chown 65532 key"},
		{0o444, 0, 0, "run chmod 600 key and chown 65532 key"},
		{0o440, user, 0, "run chmod 600 key"},
	} {
		in(t, map[string]string{"key": testKey})
		if err := errors.Join(unix.Chown("key", tt.uid, tt.gid), unix.Chmod("key", tt.mode)); err != nil {
			t.Fatal(err)
		}
		_, bad := readKeyFile("key", user)
		if (bad == nil) != (tt.want == "") || bad != nil && !strings.HasPrefix(bad.Instead, tt.want) {
			t.Errorf("%04o %d:%d: got %v, want %q", tt.mode, tt.uid, tt.gid, bad, tt.want)
		}
	}
}
