package delivery

import "errors"

// ErrNeedsID ends the error for a second call of an effect with one name and id.
var ErrNeedsID = errors.New("give each call an id of its own")

// Enclosing is the result of an effect whose function acts only through nested effects. The start of such an effect
// needs no commit of its own, because nothing happens before the first nested effect has committed both starts.
type Enclosing []byte
