package cache

import (
	"bytes"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/archive"
)

func init() {
	archive.PeekMessage = func(named any, id string) ([]byte, time.Duration) { return named.(*Named).peekMessage(id) }
}

// peekMessage implements [archive.PeekMessage].
func (n *Named) peekMessage(id string) ([]byte, time.Duration) {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	t := n.table()
	key := t.messageKey(id)
	e, ok := Blocks{n: n, t: t}.committed(key, t.peek(key), n.c.now())
	if !ok {
		return nil, 0
	}
	return bytes.Clone(e.Value), e.Age
}
