package record

import (
	"time"

	"github.com/interlok-ha/interlok-ha/internal/cache/agenda"
)

// MaxPause is the longest pause before a message is resumed again. The first one is a second, and they double.
const MaxPause = 64 * time.Second

// IsDue reports whether Resume may try the message now.
func (r *Record) IsDue() bool {
	turn, isResumable := r.Turn()
	return isResumable && r.Age >= turn.Wait
}

// Turn returns when Resume may try the message, or false if Resume leaves it alone.
func (r *Record) Turn() (_ agenda.Turn, isResumable bool) {
	turn := agenda.Turn{Wait: r.resumePause() - r.Rested, Rank: r.Crashes}
	return turn, r.Stage() == StageActive && r.Source == ""
}

// resumePause returns how long a message waits before it is resumed. It does not wait after its first attempt was
// interrupted, or after an operator's retry.
func (r *Record) resumePause() time.Duration {
	if r.Since == 0 || (r.Open && r.Attempts <= 1) {
		return 0
	}
	return min(time.Second<<min(max(r.Attempts, 1)-1, 10), MaxPause)
}
