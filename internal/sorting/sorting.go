// Package sorting sorts as package slices does, but with one copy of the algorithm for all types.
//
// The compiler copies the sorts of package slices for each type of element, which adds about 20 kB to every program
// that imports package ha. Use them only where speed counts, or where nothing may be allocated.
package sorting

import "sort"

// Sort is like slices.SortFunc.
func Sort[E any](s []E, compare func(a, b E) int) {
	sort.Slice(s, func(i, j int) bool { return compare(s[i], s[j]) < 0 })
}

// Stable is like slices.SortStableFunc.
func Stable[E any](s []E, compare func(a, b E) int) {
	sort.SliceStable(s, func(i, j int) bool { return compare(s[i], s[j]) < 0 })
}
