package setting

import "github.com/interlok-ha/interlok-ha/internal/advice/escape"

// Warning is about a setting that is valid, but may not do what was meant.
type Warning struct {
	Place string // where the setting was made, as in config.Fault or in [Shown].Origin; it may be empty
	Key   string // key or variable of the setting; empty if the warning is about a whole file
	Text  string
	// Refuses is true if an instance with this setting does not start on this machine.
	Refuses bool
}

// Refusal returns the warning that the setting with the key keeps an instance from starting on this machine.
func Refusal(key string, cause error) Warning {
	return Warning{Key: key, Text: "on this machine run would fail: " + cause.Error(), Refuses: true}
}

// String returns "PLACE: KEY: TEXT" without the parts that are empty. It escapes control characters.
func (w Warning) String() string {
	text := w.Text
	if w.Key != "" {
		text = w.Key + ": " + text
	}
	if w.Place != "" {
		text = w.Place + ": " + text
	}
	return escape.Text(text, "")
}
