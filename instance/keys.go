package instance

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/compare"
	"github.com/interlok-ha/interlok-ha/instance/internal/protocol"
)

// watchReload calls reload each time a value is received from Config.Reload, until ctx ends.
func (n *Node) watchReload(ctx context.Context) error {
	for {
		select {
		case _, ok := <-n.o.Reload:
			if !ok {
				return nil
			}
			if edits := n.lookAtFiles().settings; edits != "" {
				n.o.Log.Warn().Msg("A reload reads only the keys and the token; " + edits)
			}
			if err := n.reload(); err != nil {
				n.reloads.failed.Add(1)
				n.o.Log.Error().Err(err).Msg("Not reloaded; the old ones stay in use (cluster keys and API token)")
			} else {
				n.reloads.done.Add(1)
			}
		case <-ctx.Done():
			return nil
		}
	}
}

// reload reads the files failover.key.file and failover.admin.token.file again, and uses the new keys and
// token from now on. If one of the files is not valid, nothing changes, and the error says what to correct.
func (n *Node) reload() (err error) {
	hasToken := n.s.TokenFile() != ""
	hasKeys := n.s.KeyFile() != "" || !hasToken
	var keys []config.Secret
	var keysErr, tokenErr error
	if hasKeys {
		keys, keysErr = n.protocol.RereadKeys()
	}
	token := ""
	if hasToken {
		token, tokenErr = n.s.RereadToken()
	}
	if hasKeys && keysErr == nil && tokenErr == nil {
		keysErr = n.useKeys(keys)
	}
	var unusable []string
	if keysErr != nil && n.s.KeyFile() != "" { // without a file there is nothing to correct
		unusable = append(unusable, n.s.KeyFile())
	}
	if tokenErr != nil {
		unusable = append(unusable, n.s.TokenFile())
	}
	n.notReloaded.Store(&unusable)
	err = errors.Join(keysErr, tokenErr)
	if err == nil && hasToken {
		n.admin.SetToken(token)
		n.o.Log.Info().Str("file", n.s.TokenFile()).Msg("Reloaded the token of the HTTP API")
	}
	return err
}

// useKeys replaces the keys of this instance. It signs heartbeats with the first key, and accepts heartbeats
// that are signed with any of the keys.
func (n *Node) useKeys(keys []config.Secret) error {
	in, out, err := protocol.NewCodecs(n.s, keys)
	if err == nil {
		err = n.cache.SetKeys(cacheKeys(keys))
	}
	if err != nil {
		return err
	}
	n.keysReloaded.Store(new(time.Now()))
	n.noteKeys(keys)
	n.listen.SetCodec(in) // the receiver gets the keys first, so that it accepts every key with which the sender signs
	n.broadcast.SetCodec(out)
	n.o.Log.Info().Str("file", n.s.KeyFile()).Int("keys", len(keys)).Hex("signs", out.KeyIDs()[:1]).
		Str("accepts", strings.ReplaceAll(fmt.Sprintf("% x", out.KeyIDs()), " ", ",")).
		Msg("Reloaded the keys")
	return nil
}

// noteKeys records whether this instance signs its heartbeats, and whether it requires signed heartbeats from
// its peers. An all-zero key means that no signature is used.
func (n *Node) noteKeys(keys []config.Secret) {
	n.keys.Store(new(cacheKeys(keys)))
	n.report.Store(new(compare.NewReport(n.s, keys)))
	n.authenticated.Store(len(keys) > 0 && !slices.Contains(keys, config.Secret{}))
	n.signs.Store(len(keys) > 0 && keys[0] != config.Secret{})
}

// cacheKeys converts the cluster's keys to the type that the cache uses.
func cacheKeys(secrets []config.Secret) [][32]byte {
	keys := make([][32]byte, len(secrets))
	for i, k := range secrets {
		keys[i] = k
	}
	return keys
}
