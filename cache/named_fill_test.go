package cache

import (
	"bytes"
	"testing"
)

// The cache has one message and two plain entries. The plain ones count only if they share a limit with messages.
func TestMessageFillCountsTheEntriesThatShareTheLimitOfMessages(t *testing.T) {
	// In this test a message has the value "id=" and its key.
	messageID := func(value []byte) []byte {
		if id, isMessage := bytes.CutPrefix(value, []byte("id=")); isMessage {
			return id
		}
		return nil
	}
	ownLimit := func(cfg *Config) {
		cfg.Format.WorkflowOf = messageID
		cfg.MaxMessages = 10
	}

	for _, tt := range []struct {
		name   string
		change func(*Config)
		want   int
	}{
		{"a shared limit", evicting, 3},
		{"a limit of their own", ownLimit, 1},
		{"maps", func(cfg *Config) { cfg.Maps, cfg.Format.ID = &Maps{}, messageID }, 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := start(t, "a", tt.change)
			a.promote(1)
			a.put("order", "id=order")
			a.put("x", "1")
			a.put("y", "2")

			if got, _, _ := a.named().MessageFill(); got != tt.want {
				t.Errorf("with %s, %d entries count towards the limit of messages, want %d", tt.name, got, tt.want)
			}
		})
	}
}
