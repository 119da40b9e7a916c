package delivery

import "errors"

// ErrNeedsID ends the error for a second call of an effect with one name and id.
var ErrNeedsID = errors.New("give each call an id of its own")
