package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/interlok-ha/interlok-ha/internal/host/smallfile"
)

func TestKeygen(t *testing.T) {
	random := make([]byte, 32)
	for i := range random {
		random[i] = byte(i)
	}
	got, err := Keygen(bytes.NewReader(random))
	if err != nil || got != testKey {
		t.Fatalf("got %s, %v", got, err)
	}
	name := filepath.Join(t.TempDir(), "key")
	write(t, name, got+"\n", 0o600)
	list, bad := readKeyFile(name, os.Geteuid())
	if bad != nil || len(list) != 1 || !bytes.Equal(list[0][:], random) {
		t.Errorf("read back %d keys, %v", len(list), bad)
	}
	if _, err := Keygen(bytes.NewReader(random[:31])); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("got %v", err)
	}
}

func TestReadKeyFile(t *testing.T) {
	const other = "AQECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8="
	dir := t.TempDir()
	for i, tt := range []struct {
		text string
		want string // keys, or part of the error
	}{
		{testKey, "0"},
		{testKey + ";" + other, "0 1"},
		{testKey + "," + other + " " + testKey, "0 1 0"},
		{"# new\n" + other + "\r\n  # old\n" + testKey + "\n\n", "1 0"},
		{"\xef\xbb\xbf" + testKey + " # since May\r\n", "0"},
		{"\xff\xfeA\x00", "is UTF-16; save it as text in UTF-8"},
		{"", "there is no key"},
		{"# only\n", "there is no key"},
		{testKey + "\nAAAA", "key 2 has 3 bytes"},
		{strings.TrimRight(testKey, "="), "key 1 is not base64"},
		{strings.Repeat(testKey+"\n", smallfile.Max/len(testKey)), "longer than"},
	} {
		name := filepath.Join(dir, fmt.Sprint(i))
		write(t, name, tt.text, 0o400)
		list, err := readKeyFile(name, os.Geteuid())
		var got []string
		for _, k := range list {
			got = append(got, fmt.Sprint(k[0])) // the two keys differ in the first byte
		}
		if text := strings.Join(got, " "); err == nil && text != tt.want || err != nil && !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%.60q: got %q, %v, want %s", tt.text, text, err, tt.want)
		}
	}
}

func TestSecretIsNotPrinted(t *testing.T) {
	s, err := Load(source("failover.key=" + testKey))
	if err != nil {
		t.Fatal(err)
	}
	for _, verb := range []string{"%v", "%+v", "%#v", "%s", "%x", "%d", "%q"} {
		if got := fmt.Sprintf(verb, s.Keys[0]); got != masked {
			t.Errorf("%s prints %s", verb, got)
		}
	}
}

// Whoever writes a secret where its file belongs does not find it in a log.
func TestSecretInPlaceOfFile(t *testing.T) {
	const withSlash = "yMnKy8zNzs/Q0dLT1NXW19jZ2tvc3d7f4OHi4+Tl5uc="
	in(t, map[string]string{"etc/b.properties": ""})
	for _, key := range []string{"failover.key.file", "failover.admin.token.file", "failover.admin.tls.key"} {
		for _, secret := range []string{testKey, withSlash, strings.Repeat(testKey, 10), "-----BEGIN PRIVATE KEY-----\\n" + testKey} {
			write(t, "etc/b.properties", key+"="+secret+"\n", 0o600)
			src := source("failover.admin.listen=127.0.0.1:0")
			src.File = "etc/b.properties"
			_, err := Load(src)
			if err == nil || !strings.Contains(err.Error(), "b.properties:1: "+key+": there is no file of that name below etc (") {
				t.Errorf("%s: got %v", key, err)
			}
			for part := range strings.SplitSeq(secret, "/") {
				if err != nil && strings.Contains(err.Error(), part[:8]) {
					t.Errorf("%s: the fault shows the secret: %v", key, err)
				}
			}
		}
	}
}

func TestAdviceForUnreadableFile(t *testing.T) {
	denied := &fs.PathError{Op: "open", Path: "key", Err: fs.ErrPermission}
	if got := adviceFor(denied, "make a new key"); !strings.Contains(got, "chown") {
		t.Errorf("without the permission, the advice is %q", got)
	}
	if got := adviceFor(io.ErrUnexpectedEOF, "make a new key"); got != "make a new key" {
		t.Errorf("for a damaged file, the advice is %q", got)
	}
}
