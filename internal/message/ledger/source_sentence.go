package ledger

import "strings"

// UPGRADE(0.13.0): The libraries of that release send the advice of a source and its remedy as one sentence, and its
// instances refuse a payload in OpSource. This file converts between the two forms.

// remedySeparator returns the text that stands between the advice and the remedy of an OpSource.
func (c *Call) remedySeparator() string {
	if strings.HasPrefix(c.Brokers, FolderScheme) {
		return "; "
	}
	return "; correct the program, or run "
}

// joinRemedy moves the remedy to the end of the advice.
func (c *Call) joinRemedy() {
	if c.Remedy != "" {
		c.Advice = Cut(c.Advice+c.remedySeparator()+c.Remedy, MaxSourceError)
		c.Remedy = ""
	}
}

// splitRemedy is the reverse of joinRemedy. It uses the last separator, because a path may contain anything.
func (c *Call) splitRemedy() {
	separator := c.remedySeparator()
	if i := strings.LastIndex(c.Advice, separator); i >= 0 {
		c.Remedy = c.Advice[i+len(separator):]
		c.Advice = c.Advice[:i]
	}
}
