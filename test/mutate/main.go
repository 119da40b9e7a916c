// Mutate switches off one condition or statement at a time, and reports those without which all tests still pass. Run
// it from the root of the repository:
//
//	make mutate                             # 100 mutants of the deliveries, with a new seed
//	make mutate AREA=cache MUTANTS=30 SEED=7
//	make mutate AREA=election KIND=statements
//	make mutate MUTANTS=0 ONLY=ledger/undo  # all mutants whose name matches
//
// In the mutant of a condition, the branch of an if or a case is never taken, or one term of && or || is ignored. In
// the mutant of a statement, a call, an assignment or a send is deleted. A survivor shows behaviour that needs a test,
// or gets an entry in equivalent/AREA.txt that says why it changes nothing.
//
// A build for each mutant would take much longer than its tests. So one overlay makes all drawn mutants switchable,
// and each package's tests are compiled once. A test runs for a mutant only if that would change a value in it. The
// tests are those of a plain go test, unless THOROUGH_TESTS is set.
package main

import (
	"context"
	"embed"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/signal"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
)

// area has the patterns of the files that are mutated, and the packages that test them, with the quickest first.
type area struct{ files, suites []string }

var areas = map[string]area{
	"deliveries": {
		files: []string{
			"internal/message/call/*.go", "internal/message/notices/*.go",
			"internal/message/record/*.go", "internal/message/codec/*.go", "internal/message/ledger/*.go",
			"internal/message/archive/*.go", "profiler/internal/adapter/*.go", "profiler/deliver*.go",
			"profiler/folder/*.go",
		},
		suites: []string{
			"internal/message/call", "internal/message/notices",
			"internal/message/record", "internal/message/codec", "internal/message/ledger", "internal/message/archive",
			"profiler/internal/adapter", "profiler", "profiler/folder", "profiler/httphook", "instance/internal/steps",
			"instance/internal/messages", "mirror", "ha",
		},
	},
	"election": {
		files:  []string{"election/*.go"},
		suites: []string{"election", "instance/internal/electiontest", "instance/internal/position/positiontest"},
	},
	"cache": {
		files:  []string{"cache/*.go"},
		suites: []string{"cache", "test/cachetest", "mirror"},
	},
	"diagnosis": {
		files: []string{
			"instance/internal/diagnose/*.go", "instance/internal/history/*.go", "internal/advice/shell/*.go",
			"cmd/interlok-ha/internal/doctor/*.go", "cmd/interlok-ha/doctor.go",
		},
		suites: []string{
			"internal/advice/shell", "instance/internal/diagnose", "instance/internal/history",
			"cmd/interlok-ha/internal/doctor", "cmd/interlok-ha",
		},
	},
}

var (
	areaName = flag.String("area", "deliveries", "what to mutate: deliveries, election, cache or diagnosis")
	kindName = flag.String("kind", "conditions", "what to switch off: conditions or statements")
	count    = flag.Int("mutants", 100, "how many mutants to draw; 0 takes all")
	seed     = flag.Uint64("seed", rand.Uint64N(1e6), "the seed of the draw")
	only     = flag.String("only", "", "a regular expression that the names of the mutants must match")
	suites   = flag.String("tests", "", "the packages whose tests run in place of the area's, separated by spaces")
	goal     = flag.Int("goal", 90, "the percentage of mutants that the tests must catch")
	parallel = flag.Int("parallel", runtime.NumCPU(), "how many tests run at once")
)

// equivalent holds the lists of mutants that change no outcome, with one file for each area.
//
//go:embed equivalent
var equivalent embed.FS

func main() {
	flag.Parse()
	if err := run(os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "mutate:", err)
		os.Exit(1)
	}
}

func run(out io.Writer) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	a, known := areas[*areaName]
	if !known {
		return fmt.Errorf("the area %q is unknown", *areaName)
	}
	if *suites != "" {
		a.suites = strings.Fields(*suites)
	}
	drawn, err := draw(out, a)
	if err != nil {
		return err
	}
	survivors, err := findSurvivors(ctx, out, drawn, a.suites)
	for _, m := range survivors {
		fmt.Fprintf(out, "survived  %s (line %d)\n", m.name, m.line)
	}
	if err != nil {
		return fmt.Errorf("not all tests have run: %w", err)
	}
	caught := len(drawn) - len(survivors)
	fmt.Fprintf(out, "The tests catch %d of %d mutants.\n", caught, len(drawn))
	if caught*100 < *goal*len(drawn) {
		return fmt.Errorf("the tests must catch %d%% of the mutants", *goal)
	}
	return nil
}

// draw returns the sample that the flags select, in the order of the source.
func draw(out io.Writer, a area) (drawn []mutant, _ error) {
	wanted, err := regexp.Compile(*only)
	if err != nil {
		return nil, err
	}
	visitAll, known := kinds[*kindName]
	if !known {
		return nil, fmt.Errorf("the kind %q is unknown; choose conditions or statements", *kindName)
	}

	all, err := findMutants(a.files, visitAll)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(m mutant) bool { return !wanted.MatchString(m.name) })

	list, err := equivalent.ReadFile("equivalent/" + *areaName + ".txt")
	if err != nil {
		return nil, err
	}
	found := len(all)
	listed := strings.Split(string(list), "\n")
	all = slices.DeleteFunc(all, func(m mutant) bool { return slices.Contains(listed, m.name) })

	for i, rank := range rand.New(rand.NewPCG(*seed, 0)).Perm(len(all)) {
		if *count == 0 || rank < *count {
			drawn = append(drawn, all[i])
		}
	}
	if len(drawn) == 0 {
		return nil, errors.New("no mutant is selected; check the flags, and run this from the repository's root")
	}
	fmt.Fprintf(out, "The seed %d draws %d of %d mutants. A further %d are listed as equivalent.\n",
		*seed, len(drawn), len(all), found-len(all))
	return drawn, nil
}
