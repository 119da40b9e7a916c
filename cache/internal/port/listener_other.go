//go:build !unix

package port

import (
	"errors"
	"net"
	"os"
)

func listenerFile(net.Listener) (*os.File, error) {
	return nil, errors.New("cache: on this system, a listener cannot be passed to another process")
}

func stopListening(*os.File) {}
