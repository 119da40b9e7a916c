package archive

// FillOf returns how near a *cache.Named is to evicting messages: how many finished entries count towards their limit,
// and how many bytes are used of those that the maps leave. Package cache sets this variable, like [Of].
var FillOf func(named any) (finished int, bytes, maxBytes int64)
