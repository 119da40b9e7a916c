package cache

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// With Config.Maps, messages and entries share the default cache, because releases up to 0.1.0 look for both there. A
// message has its id as its key. Only if an entry needs that key does the message move to a side key. Those releases
// still find it among the messages in flight, because they read the id from the value.
//
// So a key alone does not say whether an entry or a message is meant. Code that writes a value, or compares it with an
// older one, has to use its identity.

// sideSuffix ends each side key.
const sideSuffix = "\x1fmessage"

// sideKey returns the key of a message whose id is also the key of an entry.
func sideKey(id string) string {
	if len(id)+len(sideSuffix) > MaxKey {
		sum := sha256.Sum256([]byte(id))
		id = hex.EncodeToString(sum[:])
	}
	return id + sideSuffix
}

// messageTotals describes the messages in a table.
type messageTotals struct {
	count, finishedCount   int
	memory, finishedMemory int64 // memory of all messages, and of the finished ones
}

func (m *messageTotals) account(e *entry, sign int64) {
	m.count += int(sign)
	m.memory += sign * e.memory()
	if !e.inFlight {
		m.finishedCount += int(sign)
		m.finishedMemory += sign * e.memory()
	}
}

// hasMessages reports whether the table is a map that can have messages too.
func (t *table) hasMessages() bool { return t.maps != nil && t.spec.Name == DefaultName }

// isMessage reports whether a value under this key is a message, and no entry of a map.
func (t *table) isMessage(key string, value []byte) bool {
	return t.hasMessages() && t.maps.isMessage(key, value)
}

func (m *Maps) isMessage(key string, value []byte) bool {
	id := m.MessageID(value)
	return id != nil && (key == string(id) || key == sideKey(string(id)))
}

// valueIdentity names the entry or the message that a value is a version of. A message keeps it when its key changes.
type valueIdentity struct {
	cache, id string // id is the key of an entry, or the id of a message
	message   bool
}

// identify returns the identity of a stored value. m may be nil.
func (m *Maps) identify(cache, key string, value []byte) valueIdentity {
	if m != nil && cache == DefaultName && m.isMessage(key, value) {
		return valueIdentity{cache, string(m.MessageID(value)), true}
	}
	return valueIdentity{cache, key, false}
}

// messageKey returns the key under which the message with this id is stored, or is to be stored. If both the id and the
// side key have it, the id wins, because a master of a release up to 0.1.0 has written that one last. A message also
// takes the key of an entry in flight, because it continues that work.
func (t *table) messageKey(id string) string {
	if !t.hasMessages() || strings.HasSuffix(id, sideSuffix) {
		return id
	}
	switch e := t.peek(id); {
	case e != nil && e.isMessage:
	case e != nil && !e.inFlight, t.peek(sideKey(id)) != nil:
		return sideKey(id)
	}
	return id
}
