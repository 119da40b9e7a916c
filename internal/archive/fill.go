package archive

// FillOf returns how near a *cache.Named is to evicting messages: how many finished entries count towards their limit,
// and how many bytes are used of those that the maps leave. Package cache sets this variable, like [Of].
var FillOf func(named any) (finished int, bytes, maxBytes int64)

// CanGrow reports whether a *cache.Named has enough memory for all entries in flight to grow by a factor. Package cache
// sets it.
var CanGrow func(named any, factor int64) bool
