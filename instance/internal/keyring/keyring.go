// Package keyring owns the keys that an instance uses. It reloads them together with the tokens of the HTTP API, and
// finds the edits of the instance's files that are not in effect yet.
package keyring

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/rs/zerolog"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/async"
	"github.com/interlok-ha/interlok-ha/instance/internal/compare"
	"github.com/interlok-ha/interlok-ha/instance/internal/peerinfo"
	"github.com/interlok-ha/interlok-ha/internal/advice/finding"
	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
)

// Config holds what a Keyring needs from its instance.
type Config struct {
	Settings *config.Settings
	Target   shell.Target         // the cluster on which advised commands act
	Install  finding.Installation // Install says where advised settings are changed.
	// UsesKeys is false if the protocol does not sign its packets.
	UsesKeys bool
	// Signals receives a value for each request to reload.
	Signals <-chan os.Signal
	// ReadKeys reads the file of keys again.
	ReadKeys func() ([]config.Secret, error)
	// ApplyKeys makes the instance use new keys, and returns their ids. It changes nothing if it returns an error.
	ApplyKeys func([]config.Secret) (ids []byte, err error)
	// ApplyTokens makes the HTTP API require new tokens. A token without a file is empty.
	ApplyTokens func(token, readerToken string)
	Log         zerolog.Logger
}

// Keyring has the keys in use. Only one goroutine may reload them, and the other methods are safe for concurrent use.
type Keyring struct {
	cfg Config
	// snapshot is replaced as a whole, and only by Reload.
	snapshot atomic.Pointer[Snapshot]

	// disk reads the files in the background, because the disk may hang.
	disk async.Queue
	// reading is true while a read is queued or running.
	reading atomic.Bool
	// edits is the result of the last read, and nil before the first.
	edits atomic.Pointer[Edits]
}

// Snapshot describes the keys in use, and the reloads so far.
type Snapshot struct {
	// Keys are the accepted keys, beginning with the one that signs. An all-zero key stands for no signature.
	Keys []config.Secret
	// Report has the settings and keys as the peers compare them.
	Report peerinfo.Report
	// Reloads and FailedReloads count the reloads that have succeeded and failed.
	Reloads, FailedReloads uint64
	// Unusable lists the files that the last reload could not use.
	Unusable []string

	// reloadedAt is when the keys were last replaced, or zero.
	reloadedAt time.Time
}

// Signs reports whether the instance signs its heartbeats.
func (s Snapshot) Signs() bool { return len(s.Keys) > 0 && s.Keys[0] != config.Secret{} }

// Authenticates reports whether the instance accepts only signed heartbeats.
func (s Snapshot) Authenticates() bool {
	return len(s.Keys) > 0 && !slices.Contains(s.Keys, config.Secret{})
}

// reloadGraceTime is how long an operator may need to reload the keys on the other machines too.
const reloadGraceTime = 10 * time.Second

// JustReloaded reports whether the keys are so new that the peers may still have the former ones.
func (s Snapshot) JustReloaded() bool { return time.Since(s.reloadedAt) < reloadGraceTime }

// New returns a Keyring with the keys of the settings.
func New(cfg Config) *Keyring {
	var keys []config.Secret
	if cfg.UsesKeys {
		keys = cfg.Settings.Keys
	}
	k := &Keyring{cfg: cfg}
	k.snapshot.Store(&Snapshot{Keys: keys, Report: compare.NewReport(cfg.Settings, keys)})
	return k
}

// Snapshot returns the present state.
func (k *Keyring) Snapshot() Snapshot { return *k.snapshot.Load() }

// Run reloads at each signal, until ctx ends.
func (k *Keyring) Run(ctx context.Context) error {
	for {
		select {
		case _, ok := <-k.cfg.Signals:
			if !ok {
				return nil
			}
			if edits := k.ReadEdits().Settings; edits != nil {
				advice := edits.Finding(k.cfg.Target).Text
				k.cfg.Log.Warn().Msg("A reload reads only the keys and the token. " + advice)
			}
			if err := k.Reload(); err != nil {
				k.cfg.Log.Error().Err(err).Msg("Not reloaded; the old ones stay in use (cluster keys and API token)")
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// Reload reads failover.key.file and the files of the HTTP API's tokens again, and uses the new keys and tokens from
// now on. If one of the files is not valid, nothing changes, and the error says what to correct.
func (k *Keyring) Reload() error {
	s := k.cfg.Settings
	token := readToken(s, s.TokenFile())
	reader := readToken(s, s.Admin.ReaderTokenFile)
	if reader.value != "" && reader.value == token.value {
		reader.err = fmt.Errorf("cannot reload the reader's token: the file %s holds the API token; "+
			"make another one with `interlok-ha keygen --out FILE`", reader.file)
	}
	tokensErr := errors.Join(token.err, reader.err)
	hasToken := token.file != "" || reader.file != ""

	// If no file is configured, ReadKeys is called all the same, and its error says what is missing.
	hasKeys := s.KeyFile() != "" || !hasToken

	var keys []config.Secret
	var ids []byte
	var keysErr error
	if hasKeys {
		keys, keysErr = k.cfg.ReadKeys()
	}

	if hasKeys && keysErr == nil && tokensErr == nil {
		ids, keysErr = k.cfg.ApplyKeys(keys)
	}
	if err := errors.Join(keysErr, tokensErr); err != nil {
		k.recordFailure(secret{file: s.KeyFile(), err: keysErr}, token, reader)
		return err
	}

	next := k.Snapshot()
	next.Reloads++
	next.Unusable = nil
	if hasKeys {
		next.Keys = keys
		next.Report = compare.NewReport(s, keys)
		next.reloadedAt = time.Now()
	}

	if hasToken {
		k.cfg.ApplyTokens(token.value, reader.value)
	}
	k.snapshot.Store(&next)

	// The log comes last, because scripts wait for these lines and then read the status.
	if hasKeys {
		k.cfg.Log.Info().Str("file", s.KeyFile()).Int("keys", len(keys)).Hex("signs", ids[:1]).
			Str("accepts", strings.ReplaceAll(fmt.Sprintf("% x", ids), " ", ",")).Msg("Reloaded the keys")
	}
	for _, t := range []secret{reader, token} {
		if t.file != "" {
			k.cfg.Log.Info().Str("file", t.file).Msg("Reloaded the token of the HTTP API")
		}
	}
	return nil
}

// secret is the result of reading a file for a reload. The file is empty if none is configured.
type secret struct {
	file  string
	value string
	err   error
}

func readToken(s *config.Settings, file string) secret {
	token := secret{file: file}
	if file != "" {
		token.value, token.err = s.RereadToken(file)
	}
	return token
}

// recordFailure counts a failed reload, and stores which files have caused it.
func (k *Keyring) recordFailure(secrets ...secret) {
	next := k.Snapshot()
	next.FailedReloads++
	next.Unusable = nil

	for _, s := range secrets {
		if s.err != nil && s.file != "" { // Without a file there is nothing to correct.
			next.Unusable = append(next.Unusable, s.file)
		}
	}
	k.snapshot.Store(&next)
}
