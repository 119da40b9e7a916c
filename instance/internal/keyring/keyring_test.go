package keyring

import (
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/config"
)

func TestReloadIsVisibleBeforeItIsLogged(t *testing.T) {
	s, err := config.Load(config.Source{Environ: []string{"HOME=/"}, Hostname: "box"})
	if err != nil {
		t.Fatal(err)
	}
	keys := []config.Secret{{1}}
	var k *Keyring
	var seen Snapshot
	k = New(Config{
		Settings:  s,
		UsesKeys:  true,
		ReadKeys:  func() ([]config.Secret, error) { return keys, nil },
		ApplyKeys: func([]config.Secret) ([]byte, error) { return []byte{1}, nil },
		Log: zerolog.New(io.Discard).Hook(zerolog.HookFunc(func(*zerolog.Event, zerolog.Level, string) {
			seen = k.Snapshot()
		})),
	})
	if err := k.Reload(); err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(seen.Keys, keys) || seen.Reloads != 1 {
		t.Errorf("at the line in the log there were %d keys and %d reloads", len(seen.Keys), seen.Reloads)
	}
}

func TestReloadAppliesBothTokensOrNone(t *testing.T) {
	const (
		first  = "0123456789abcdef0123456789abcdef"
		second = "123456789abcdef0123456789abcdef0"
		third  = "23456789abcdef0123456789abcdef01"
	)
	write := func(file, token string) {
		if err := os.WriteFile(file, []byte(token), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	tokenFile, readerFile := filepath.Join(t.TempDir(), "token"), filepath.Join(t.TempDir(), "reader")
	write(tokenFile, first)
	write(readerFile, second)

	s, err := config.Load(config.Source{Environ: []string{"HOME=/"}, Hostname: "box", Sets: []string{
		"failover.admin.listen=127.0.0.1:0",
		"failover.admin.token.file=" + tokenFile,
		"failover.admin.reader.token.file=" + readerFile,
	}})
	if err != nil {
		t.Fatal(err)
	}
	var applied []string
	k := New(Config{Settings: s, ApplyTokens: func(token, reader string) { applied = []string{token, reader} }})

	for _, unusable := range []string{"short", first} {
		write(readerFile, unusable)
		if err := k.Reload(); err == nil || applied != nil {
			t.Errorf("with the reader's token %q: error = %v, applied = %q, want a refusal", unusable, err, applied)
		}
		if got, want := k.Snapshot().Unusable, []string{readerFile}; !slices.Equal(got, want) {
			t.Errorf("unusable files = %q, want %q", got, want)
		}
	}

	write(readerFile, third)
	if err, want := k.Reload(), []string{first, third}; err != nil || !slices.Equal(applied, want) {
		t.Errorf("error = %v, applied = %q, want %q", err, applied, want)
	}
}
