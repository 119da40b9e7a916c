package commit

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/interlok-ha/interlok-ha/internal/admin"
)

// skippedPull is part of a log line. A new master normally pulls missing records from its peers. If it already has all
// records of the old master, it skips that pull and logs this line.
const skippedPull = "has the whole sealed log"

// mixedFrom is the least value of -switchovers at which the test also runs a mixed cluster, in which one machine has
// the latest release. For fewer switchovers, building that release is not worth the time.
const mixedFrom = 10

// disturbances are the kinds of faults that hit a switchover.
var disturbances = []string{"kill", "power cut", "split", "cut a link", "freeze"}

// TestSwitchoversLoseNothing disturbs each switchover by a fault at a random moment. In the subtest "mixed", either the
// master or the successor runs the latest release instead of this build.
func TestSwitchoversLoseNothing(t *testing.T) {
	if *switchovers == 0 {
		t.Skip("needs -switchovers, and root")
	}
	t.Parallel()

	clusters := []string{"current"}
	if *switchovers >= mixedFrom {
		clusters = append(clusters, "mixed")
	}

	for i, name := range clusters {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := setUp{name: name, copies: 3, quorum: 2}
			if name == "mixed" {
				s.firstProgram = buildRelease(t)
			}

			h := &handovers{
				trial:    &trial{cluster: newCluster(t, s)},
				rng:      rand.New(rand.NewPCG(*seed, uint64(i))),
				outcomes: map[string]int{},
			}
			h.load.maxPause = 10 * time.Millisecond

			// First measure how long a switchover takes without a fault. In the mixed cluster, these rounds hand over
			// both from this build to the latest release, and back.
			for range 4 {
				h.playRound(kind{name: "undisturbed switchover", inject: h.measure})
			}
			for range *switchovers {
				h.playRound(kind{name: "disturbed switchover", inject: h.disturb})
			}

			h.awaitWhole()
			h.checkWarnings(nil)
			h.report(*switchovers)
			h.reportOutcomes()
		})
	}
}

// handovers is the state of a test that makes one switchover after another in one cluster.
type handovers struct {
	*trial
	rng      *rand.Rand
	quickest time.Duration  // quickest is the shortest time that an undisturbed switchover has taken.
	outcomes map[string]int // outcomes counts the disturbed switchovers by their direction and result.
}

// playRound plays one switchover in a healthy cluster, and ends the test if an acknowledged write is lost.
func (h *handovers) playRound(k kind) {
	f := fault{
		kind:    k,
		other:   h.rng.IntN(1000),
		variant: h.rng.IntN(2) == 0,
		share:   h.rng.Float64(),
		restart: h.rng.IntN(2) == 0,
		pause:   time.Duration(h.rng.Int64N(int64(3 * lease / 2))),
		target:  h.rng.IntN(1000),
	}

	h.awaitWhole()
	violations := h.play([]fault{f})
	h.checkWarnings(nil)
	if len(violations) > 0 {
		h.t.Fatal(strings.Join(violations, "\n"))
	}
}

// sides returns the master, and the successor that it is to hand over to.
func (h *handovers) sides(f fault) (master, successor *machine) {
	h.await("a master", func(m *machine, _ admin.Status) bool {
		master = m
		return true
	})

	if h.firstProgram != "" && master.host != 0 {
		return master, h.machines[0]
	}
	return master, h.machines[h.otherHost(f, master)]
}

// order requests a switchover, and waits for its result.
func (h *handovers) order(master, successor *machine) error {
	ctx, cancel := context.WithTimeout(context.Background(), 2*lease)
	defer cancel()
	_, err := master.api.HandOver(ctx, successor.name, lease)
	h.note("%s hands over to %s: %v", master.name, successor.name, err)
	return err
}

// measure times a switchover without a fault.
func (h *handovers) measure(_ *cluster, f fault, _ *machine) {
	master, successor := h.sides(f)
	began := time.Now()
	if h.order(master, successor) != nil {
		return
	}

	if took := time.Since(began); h.quickest == 0 || took < h.quickest {
		h.quickest = took
	}
}

// disturb requests a switchover. While the switchover runs, it injects a fault into the target machine.
func (h *handovers) disturb(c *cluster, f fault, target *machine) {
	master, successor := h.sides(f)
	name := disturbances[h.rng.IntN(len(disturbances))]
	k := kinds[slices.IndexFunc(kinds, func(k kind) bool { return k.name == name })]
	delay := time.Duration(h.rng.Float64() * float64(h.quickest))

	result := make(chan error, 1)
	go func() { result <- h.order(master, successor) }()
	time.Sleep(delay)
	c.note("%s of %s, %v after the order", name, target.name, delay)
	k.inject(c, f, target)

	outcome := "confirmed"
	if <-result != nil {
		outcome = "failed or unconfirmed"
	}
	h.outcomes[fmt.Sprintf("%s to %s, %s", h.version(master), h.version(successor), outcome)]++
}

func (h *handovers) version(m *machine) string {
	if h.firstProgram != "" && m.host == 0 {
		return "release"
	}
	return "current"
}

// reportOutcomes logs how the switchovers have ended. The test fails unless at least one undisturbed switchover has
// succeeded, and at least one successor has skipped pulling records from its peers.
func (h *handovers) reportOutcomes() {
	skipped := 0
	for _, m := range h.machines {
		log, err := os.ReadFile(m.log)
		must(h.t, err)
		skipped += strings.Count(string(log), skippedPull)
	}

	h.t.Logf("the faults came within %v of the order: %v", h.quickest.Round(time.Millisecond), h.outcomes)
	h.t.Logf("%d successors skipped the pull", skipped)
	if h.quickest == 0 || skipped == 0 {
		h.t.Error("want an undisturbed switchover that succeeds, and a successor that skips the pull")
	}
}
