package protocol

import (
	"testing"

	"github.com/interlok-ha/interlok-ha/config"
	"github.com/interlok-ha/interlok-ha/heartbeat"
)

// Tokens compare as text: by generation, then epoch.
func TestToken(t *testing.T) {
	id := heartbeat.InstanceID{0x2f}
	const tail = "-2f000000000000000000000000000000"
	last := ""
	for _, tt := range []struct {
		generation, epoch uint64
		want              string
	}{
		{0, 1, "00000000000000000001" + tail},
		{0, 10, "00000000000000000010" + tail},
		{0, heartbeat.MaxEpoch, "09223372036854775807" + tail},
		{1, 1, "10000000000000000001-00000000000000000001" + tail},
		{1, 2, "10000000000000000001-00000000000000000002" + tail},
		{2, 1, "10000000000000000002-00000000000000000001" + tail},
	} {
		p := New(Config{Settings: &config.Settings{Generation: tt.generation}, ID: id})
		got := p.Token(tt.epoch)
		if got != tt.want || got <= last {
			t.Errorf("generation %d, epoch %d: %s, want %s, above %s", tt.generation, tt.epoch, got, tt.want, last)
		}
		last = got
	}
}
