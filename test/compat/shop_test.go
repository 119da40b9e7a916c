//go:build linux

package compat

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
	"github.com/interlok-ha/interlok-ha/internal/admin/adminclient"
	"github.com/interlok-ha/interlok-ha/profiler"
)

// shopVerb is the argument that makes the test's program a shop.
const shopVerb = "compat-shop"

// shop delivers one order, and prints its effects and its end. shipping says how the second effect ends: it "works",
// "fails", is "refused" for good, or "crashes" the program. It can also work after it "cancels" the order.
func shop(workflow, id, shipping string) {
	p, err := profiler.Connect(context.Background())
	if err != nil {
		fmt.Println("end", err)
		return
	}
	charge := func(_ context.Context, key string) (string, error) {
		fmt.Println("charge", key)
		return rand.Text(), nil
	}

	err = p.Workflow(workflow).Deliver(context.Background(), id, func(ctx context.Context) error {
		receipt, err := profiler.Effect(ctx, "charge", "", charge)
		if err != nil {
			return err
		}
		_, err = profiler.Effect(ctx, "ship", "", func(_ context.Context, key string) (bool, error) {
			fmt.Println("ship", key)
			fmt.Println("receipt", receipt)
			switch shipping {
			case "fails":
				return false, errors.New("the carrier is closed")
			case "refused":
				return false, profiler.Permanent(errors.New("no such street"))
			case "crashes":
				os.Exit(0)
			case "cancels":
				operator := adminclient.New(os.Getenv("INTERLOK_HA_SOCKET"))
				must(operator.CancelMessage(context.Background(), admin.MessageRef{ID: id}, time.Minute))
			}
			return true, nil
		})
		return err
	})
	switch {
	case err == nil:
		fmt.Println("end done")
	case profiler.IsPermanent(err):
		fmt.Println("end permanent")
	default:
		fmt.Println("end", err)
	}
}

// sale is what a shop has printed. charge and ship are the keys of the effects, and are empty if these have not run.
type sale struct{ charge, ship, receipt, end string }

// effects returns the sale without its end.
func (s sale) effects() sale { return sale{charge: s.charge, ship: s.ship, receipt: s.receipt} }

// deliver runs a shop with the instance at the given socket.
func deliver(t *testing.T, socket, workflow, id, shipping string) sale {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), must(os.Executable()), shopVerb, workflow, id, shipping)
	cmd.Env = []string{"INTERLOK_HA_SOCKET=" + socket}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("deliver %s of %s: %v\n%s", id, workflow, err, out)
	}
	printed := map[string]string{}
	for line := range strings.Lines(string(out)) {
		word, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		printed[word] = rest
	}
	return sale{printed["charge"], printed["ship"], printed["receipt"], printed["end"]}
}
