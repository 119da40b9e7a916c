package instance

import (
	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/instance/internal/keyring"
	"github.com/interlok-ha/interlok-ha/instance/internal/protocol"
)

// newKeyring returns the keyring, which stores the cluster keys in use, and reloads them and the API's token.
func (n *Node) newKeyring() *keyring.Keyring {
	return keyring.New(keyring.Config{
		Settings:    n.settings,
		Target:      n.target,
		Install:     n.install,
		UsesKeys:    n.protocol.Features().Keys,
		Signals:     n.cfg.Reload,
		ReadKeys:    n.protocol.RereadKeys,
		ApplyKeys:   n.useKeys,
		ApplyTokens: func(token, readerToken string) { n.admin.SetTokens(token, readerToken) },
		Log:         n.cfg.Log,
	})
}

// useKeys replaces the keys of this instance. It signs heartbeats with the first key, and accepts heartbeats
// that are signed with any of the keys. It returns the ids by which heartbeats name the keys.
func (n *Node) useKeys(keys []config.Secret) (ids []byte, err error) {
	in, out, err := protocol.NewCodecs(n.settings, keys)
	if err == nil {
		err = n.cache.SetKeys(cacheKeys(keys))
	}
	if err != nil {
		return nil, err
	}

	n.listen.SetCodec(in) // the receiver gets the keys first, so that it accepts every key with which the sender signs
	n.broadcast.SetCodec(out)
	return out.KeyIDs(), nil
}

// cacheKeys converts the cluster's keys to the type that the cache uses.
func cacheKeys(secrets []config.Secret) [][32]byte {
	keys := make([][32]byte, len(secrets))
	for i, k := range secrets {
		keys[i] = k
	}
	return keys
}
