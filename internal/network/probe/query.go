package probe

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// Query names the ports at which the instance should try to reach the machine that sends the query.
type Query struct {
	Port      uint16 `json:"port"`
	CachePort uint16 `json:"cachePort"` // CachePort is 0 if it is not known.
}

// Report is what an instance answers to a query.
type Report struct {
	Name     string            `json:"name"`
	Version  string            `json:"version"`
	Settings map[string]string `json:"settings"` // Settings has the settings that have to be the same on all instances.
	Cache    netip.AddrPort    `json:"cache"`    // Cache is the address that the instance's cache announces.
	Chosen   bool              `json:"chosen"`   // Chosen is true if the instance's settings name that address.
	// Own is the address of the instance's heartbeats, as the instance sees it.
	Own  netip.Addr `json:"own"`
	Back Ports      `json:"back"` // Back says how the instance reached the machine that sent the query.
	Time time.Time  `json:"time"` // Time is the instance's clock when it sent the report.
	// Founded is true if the instance knows of a term. It is set only if the instance has a cluster id.
	Founded bool `json:"founded"`
}

// The errors of [Ask] for an instance that does not report.
var (
	ErrOtherKey  = errors.New("the instance has another key")
	ErrNotListed = errors.New("this machine is not among the instance's peers")
)

// Keys are the keys of a cluster. The first one signs, and all are accepted. Without any, the zero key is used.
type Keys [][32]byte

func (keys Keys) orZero() Keys {
	if len(keys) == 0 {
		return Keys{{}}
	}
	return keys
}

func signature(key [32]byte, b []byte) []byte {
	derived := hmac.New(sha256.New, key[:])
	derived.Write([]byte("interlok-ha probe"))
	mac := hmac.New(sha256.New, derived.Sum(nil))
	mac.Write(b)
	return mac.Sum(nil)
}

func (keys Keys) seal(header []byte, v any) []byte {
	body, _ := json.Marshal(v) // cannot fail for the types of this package
	b := slices.Concat(header, body)
	return append(b, signature(keys.orZero()[0], b)...)
}

func (keys Keys) open(b []byte, v any) error {
	end := len(b) - sha256.Size
	signed := func(key [32]byte) bool { return hmac.Equal(signature(key, b[:end]), b[end:]) }
	if end < headerSize || !slices.ContainsFunc(keys.orZero(), signed) {
		return ErrOtherKey
	}
	if err := json.Unmarshal(b[headerSize:end], v); err != nil {
		return fmt.Errorf("cannot read the datagram: %w", err)
	}
	return nil
}

// Ask sends a query to the heartbeat port of an instance, and returns its report. own is as for [Reach].
func Ask(ctx context.Context, own netip.Addr, to netip.AddrPort, keys Keys, q Query) (r Report, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*reachTime) // a query of another doctor may have to end first
	defer cancel()

	b, err := exchange(ctx, own, to, keys.seal(newHeader(kindQuery), q), queryEvery)
	switch {
	case err != nil:
		return r, err
	case kindOf(b) == kindNotListed:
		return r, ErrNotListed
	case kindOf(b) != kindReport:
		return r, ErrOtherKey
	}
	return r, keys.open(b, &r)
}

// Responder answers the probes that arrive at the heartbeat port of an instance.
type Responder struct {
	Keys   func() Keys
	Listed func(netip.Addr) bool // whether an address is that of a configured peer
	Report func() Report         // Report returns the report, to which the Responder adds Back and Time.

	busy sync.Map // addresses whose query is being answered
}

// Handle answers a datagram if it is a probe, and reports whether it is one. It does not block, and does not keep
// b. The goroutine that answers a query ends within a few seconds.
func (r *Responder) Handle(b []byte, from netip.Addr, send func([]byte)) bool {
	kind := kindOf(b)
	if kind == 0 {
		return false
	}
	if pong := Pong(b); pong != nil {
		send(pong)
		return true
	}
	if kind != kindQuery {
		return true
	}

	var q Query
	if err := r.Keys().open(b, &q); err != nil {
		send(answerTo(b, kindOtherKey))
		return true
	}

	// Without this check, a recorded query with a forged source could direct probes at any host.
	if !r.Listed(from) {
		send(answerTo(b, kindNotListed))
		return true
	}

	if _, busy := r.busy.LoadOrStore(from, true); !busy {
		go r.answer(bytes.Clone(b), from, q, send)
	}
	return true
}

func (r *Responder) answer(b []byte, from netip.Addr, q Query, send func([]byte)) {
	defer r.busy.Delete(from)
	report := r.Report()
	heartbeat := netip.AddrPortFrom(from, q.Port)
	cache := netip.AddrPortFrom(from, q.CachePort)
	report.Back = Reach(context.Background(), report.Own, heartbeat, cache)
	report.Time = time.Now()
	send(r.Keys().seal(answerTo(b, kindReport), report))
}
