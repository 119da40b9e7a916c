// Package hidden lets the packages of this project share a field of a public struct, without an exported name that
// would have to stay for ever. The struct embeds a [Field] under an unexported alias, and other packages call [Of].
package hidden

// Field contains the value. A struct can embed only one.
type Field[T any] struct{ value T }

// Holder is a pointer to a struct that embeds a Field.
type Holder[T any] interface{ field() *T }

func (f *Field[T]) field() *T { return &f.value } //nolint:unused // Of calls it through Holder

// Of returns the address of the value in h.
func Of[T any](h Holder[T]) *T { return h.field() }

// In is like [Of], for the package that declares the struct. It does not move that struct to the heap.
func In[T any](f *Field[T]) *T { return &f.value }
