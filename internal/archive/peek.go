package archive

import "time"

// PeekMessage returns the value and the age of a message in a *cache.Named, or nil. That does not count as a use, so it
// leaves the order of eviction alone. Package cache sets this variable, like [Of].
var PeekMessage func(named any, id string) (value []byte, age time.Duration)
