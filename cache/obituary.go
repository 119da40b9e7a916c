package cache

import (
	"io"

	"github.com/interlok-ha/interlok-ha/cache/internal/secure"
)

// ReadObituary reads an [Obituary] from a connection to an instance's cache port. After the instance has
// died, a helper process accepts connections there and sends the obituary at once. A live instance instead
// waits for the client to send first.
func ReadObituary(r io.Reader) (Obituary, error) {
	notice, err := secure.ReadDeathNotice(r)
	return obituary(notice), err
}

func obituary(n secure.DeathNotice) Obituary {
	return Obituary{Instance: n.Instance, Secret: n.Secret, Age: n.Age}
}
