package register

import (
	"cmp"
	"context"
	"crypto/rand"

	"github.com/interlok-ha/interlok-ha/internal/advice/shell"
	"github.com/interlok-ha/interlok-ha/internal/witness/schemes"
)

// Init implements `interlok-ha witness init`: it initializes the database as a witness, and returns the
// witness's id. If the database already is a witness, its id and its current vote are kept, because the
// master may depend on them.
func Init(ctx context.Context, store Store) (id string, err error) {
	for old, err := store.Read(ctx); ; { // repeat this if another instance wrote between the read and the swap
		if err != nil {
			return "", err
		}

		r := Of(old)
		if r.Ordered {
			return r.ID, nil
		}

		r.Server = old.Server
		if IsCopy(old) { // the new register must not look as if it came from the other server
			r.Epoch = r.HighestVotedEpoch(old.Life)
			r.Life = old.Life
		}

		r.ID = cmp.Or(r.ID, rand.Text())
		r.Ordered = true
		// Clear the stored list of voters, because it may name machines that have lost their state. A master writes its
		// own list again.
		r.Voters = nil
		old, err = store.Swap(ctx, old.Value, r.String())
	}
}

// Look describes the state of the witness for an operator, including which instance last had its vote. It
// returns an error if the database cannot be read or written.
func Look(ctx context.Context, store Store) (shell.Text, error) {
	st, err := store.Read(ctx)
	if err == nil {
		if _, err = store.Swap(ctx, st.Value, st.Value); err != nil {
			err = WriteError(err)
		}
	}

	switch r := Parse(st.Value); {
	case err != nil:
		return shell.Text{}, err
	case IsCopy(st):
		return shell.Text{}, CopyError(st)
	case r.ID == "":
		return schemes.NoRegister, nil
	case r.Holder == "":
		return shell.Textf("register %s, and nobody has had its vote yet", r.ID), nil
	default:
		return shell.Textf("register %s; instance %s had its vote last, under epoch %d",
			r.ID, r.Holder, cmp.Or(r.Term, r.Epoch)), nil
	}
}
