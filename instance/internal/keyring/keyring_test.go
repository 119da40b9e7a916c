package keyring

import (
	"io"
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
