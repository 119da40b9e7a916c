//go:build !unix

package stream

import (
	"errors"
	"os"
)

const canDial = false

func dial(string) (*os.File, error) { return nil, errors.ErrUnsupported }
