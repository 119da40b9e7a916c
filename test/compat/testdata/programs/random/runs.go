package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	"github.com/interlok-ha/interlok-ha/flow"
	"github.com/interlok-ha/interlok-ha/profiler"
	"github.com/interlok-ha/interlok-ha/test/compat/testdata/programs/world"
)

var withRuns = flag.Bool("runs", false, "play runs of workflows, in place of a history")

const (
	tenderCount = 24
	// shortWait is just long enough to be compared with a deadline.
	shortWait = 1100 * time.Millisecond
	closing   = flow.Signal[bool]("closing")
)

// branchesEnded receives the id of a run each time that its drawn branches have ended.
var branchesEnded = make(chan string, 100*tenderCount)

// tenders runs drawn branches, beside one that waits for the second term. Some runs have a fixed deadline, which is far
// away in the first term, and has almost come in the second.
var tenders = flow.Define("tenders", func(ctx context.Context, _ int) (string, error) {
	var results []string
	drawn := func(ctx context.Context) (err error) {
		luck := diceFor(*seed, flow.ID(ctx))
		left := time.Hour
		if !luck.oneIn(3) && *termNumber > 1 {
			left = time.Second
		}
		ctx, cancel := context.WithTimeout(ctx, left)
		defer cancel()

		results, err = flow.Map(ctx, []int{1, 2, 3}[:1+luck.IntN(3)], 0, playBranch)
		if err == nil {
			branchesEnded <- flow.ID(ctx)
		}
		return err
	}
	awaitClosing := func(ctx context.Context) error {
		_, err := closing.Receive(ctx, flow.Forever)
		return err
	}

	err := flow.All(ctx, drawn, awaitClosing)
	return strings.Join(results, "; "), err
})

// playBranch makes one or two drawn calls, and returns their results.
func playBranch(ctx context.Context, branch int) (results string, err error) {
	luck := diceFor(*seed, flow.ID(ctx), branch)
	for range 1 + luck.IntN(2) {
		result := luck.pick("step sleep wait wait")
		switch result {
		case "step":
			result, err = flow.Step(ctx, "bid", func(ctx context.Context) (string, error) {
				return fmt.Sprint(flow.Key(ctx), " in term ", *termNumber), nil
			})
		case "sleep":
			err = flow.Sleep(ctx, poll)
		case "wait":
			_, err = flow.Signal[bool]("comment").Receive(ctx, shortWait)
		}

		if errors.Is(err, flow.ErrTimeout) {
			result = "timeout"
		} else if err != nil {
			return "", err
		}
		results += " " + result
	}
	return results, nil
}

// playRuns begins the runs in the first term, and lets them end in the second.
func playRuns(ctx context.Context, _ *profiler.Profiler) {
	go func() {
		if *termNumber == 1 {
			beginTenders(ctx)
		} else {
			endTenders(ctx)
		}
	}()
	world.Must(0, flow.Run(ctx, tenders))
}

func beginTenders(ctx context.Context) {
	for n := range tenderCount {
		world.Must(0, tenders.Start(ctx, fmt.Sprint("t-", n), 0))
	}
	for ended := map[string]bool{}; len(ended) < tenderCount; {
		ended[<-branchesEnded] = true
	}
	fmt.Println("the runs wait\nplease stop")
}

func endTenders(ctx context.Context) {
	for n := range tenderCount {
		id := fmt.Sprint("t-", n)
		world.Must(0, closing.Send(ctx, tenders, id, "closing", true))

		result, err := tenders.Wait(ctx, id)
		if errors.Is(err, flow.ErrGivenUp) {
			fmt.Printf("%d %s\tthe run is given up\n", *seed, id)
		} else {
			fmt.Printf("%d %s\tthe run returns %q and %s\n", *seed, id, result, describe(err))
		}
	}
	fmt.Println("please finish")
}
