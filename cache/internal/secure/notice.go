package secure

import (
	"encoding/binary"
	"fmt"
	"io"
	"time"

	"github.com/interlok-ha/interlok-ha/cache/internal/frame"
)

// noticeMagic is the first four bytes of an encoded [DeathNotice].
const noticeMagic = "ILHO"

// DeathNotice is what the keeper of a dead instance sends in place of a handshake. The keeper is a helper process
// that outlives the instance.
type DeathNotice struct {
	Instance [16]byte
	Secret   [32]byte
	Age      time.Duration
	// LastList is zero if the notice ends before it.
	LastList struct{ Epoch, N uint64 }
}

// ReadDeathNotice reads a [DeathNotice].
func ReadDeathNotice(r io.Reader) (DeathNotice, error) {
	var sent struct {
		Magic    [len(noticeMagic)]byte
		Instance [16]byte
		Secret   [32]byte
		Age      time.Duration
	}
	if err := binary.Read(r, binary.BigEndian, &sent); err != nil {
		return DeathNotice{}, fmt.Errorf("cannot read the death notice of an instance: %w", err)
	}
	if string(sent.Magic[:]) != noticeMagic || sent.Age < 0 {
		return DeathNotice{}, fmt.Errorf("cannot read the death notice of an instance: %w", frame.ErrMalformed)
	}

	notice := DeathNotice{Instance: sent.Instance, Secret: sent.Secret, Age: sent.Age}
	_ = binary.Read(r, binary.BigEndian, &notice.LastList) // After an error it stays zero, which proves nothing.
	return notice, nil
}

// DeadError means that an instance is dead, and its keeper has answered in its place.
type DeadError struct{ Notice DeathNotice }

func (e *DeadError) Error() string {
	return fmt.Sprintf("instance %x died %v ago, says its keeper", e.Notice.Instance, e.Notice.Age)
}
