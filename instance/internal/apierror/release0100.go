package apierror

import "strings"

// DetailOfCache returns the text of an error of package cache, without the name of that package. Release 0.10.0 has
// fixed those texts in exported errors, which have no fields.
func DetailOfCache(err error) string { return strings.TrimPrefix(err.Error(), "cache: ") }
