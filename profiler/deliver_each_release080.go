package profiler

import (
	"errors"
	"strings"
)

// explainRefusalBy080 replaces the error with which the instances of 0.8.0 and earlier releases answer a call of Each.
// It returns any other error unchanged.
func explainRefusalBy080(err error) error {
	if strings.Contains(err.Error(), `the operation "each" is unknown`) {
		return errors.New("profiler.Each needs a later instance than 0.8.0; upgrade interlok-ha on this machine")
	}
	return err
}
