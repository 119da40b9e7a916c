//go:build !linux

package workload

import (
	"context"
	"os"
	"time"
)

func launch(Config, Reign, string, func(*Process)) (*Process, error) { return nil, ErrUnsupported }

func (*Process) send(kind, uint64, time.Duration) bool { return false }

func newCheck(HealthConfig) (func(context.Context) error, error) { return nil, ErrUnsupported }

// Runs returns false.
func (*Process) Runs(int) bool { return false }

// Slim does nothing.
func Slim() {}

// ReapOrphans does nothing.
func ReapOrphans(context.Context) {}

// RefuseClients does nothing.
func RefuseClients([]string) (stop func()) { return func() {} }

// UserSignals returns a nil channel, which never receives a signal.
func UserSignals() <-chan os.Signal { return nil }

// BecomeSubreaper returns ErrUnsupported.
func BecomeSubreaper() error { return ErrUnsupported }

// ForkElsewhere does nothing.
func ForkElsewhere() error { return nil }

// NewNote returns nil, because there is no keeper to read a note.
func NewNote() *Note { return nil }
