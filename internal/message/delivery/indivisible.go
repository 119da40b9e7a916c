package delivery

// Indivisible is embedded in the result of an effect that has to do all its work again in each try. profiler.Each would
// skip its done parts, so it does not begin while such an effect runs, whichever context it gets.
type Indivisible struct{}

func (Indivisible) indivisible() {}

// IsIndivisible reports whether the type T is or embeds [Indivisible].
func IsIndivisible[T any]() bool {
	_, ok := any((*T)(nil)).(interface{ indivisible() })
	return ok
}
