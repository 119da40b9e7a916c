package dbwitness

import "time"

// Err returns why the witness has no vote, or nil if it has one.
func (w *Witness) Err() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.cfg.Target.Aim(w.voter.Err())
}

// Writes returns when the database was last seen to have forgotten writes, and the writes per second that fill it. Each
// result is zero if that has not happened.
func (w *Witness) Writes() (forgotAt time.Time, rate float64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.forgotAt, w.streak.rate(time.Now())
}
