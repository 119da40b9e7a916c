// Package compat checks that programs, scripts and settings of the latest release work with this version.
//
// It compares names: both builds print facts, one a line, such as `flag run --name` or `setting failover.delay = 1000`,
// and each fact of the release must be one of this version. It also compares behaviour: with -all, the release's own
// tests and examples run against today's code, as far as they use only exported names.
//
// The release's adapters have to build with today's core. What either version has stored has to open in the other, and
// both have to work in one cluster; the tests for that are in stored_test.go and formats_test.go.
//
// testdata/exceptions.txt lists the facts and tests that were given up on purpose, each with its reason.
//
// # Outcomes
//
// The tests TestOutcomes… build a user's whole program against a release and against today's code. Each build runs as
// the command of an instance of its own version, and meets the same scenario. These outcomes have to be equal: the
// lines on the program's standard output, its HTTP responses, the final states of the messages, which of them are
// listed as repeated, and the user's own entries. With -all, the earlier releases are compared too, and each released
// build also runs under today's instance.
//
// Before you change a default, add the program that relies on it:
//
//  1. Write testdata/programs/NAME/main.go or main.py, with only what the release has. It prints each effect with its
//     key, and nothing that depends on time or chance. It prints "ready" when it has started; world.Serve does that.
//     Files in its working directory make its receivers fail or wait.
//  2. Write a test TestOutcomesOfNAME in a file outcomes_SUBJECT_test.go, which passes a scenario to compareOutcomes.
//     The methods in trial_test.go send requests, call subcommands, and crash or stop the instance. End the scenario
//     only when nothing changes any more, as after awaitEnd.
//  3. If the program imports an adapter, name the adapter's folder in userProgram.modules. The program needs no go.mod,
//     and may import whatever that module requires. The program kafka is an example, and contains its own broker.
//  4. Run `SYSTEM_TESTS=1 go test ./test/compat -v -run TestOutcomesOfNAME`, and read the outcomes that it logs.
//
// If a difference is a corrected wrong result, copy it from the failure into the program's file corrected.txt, below a
// comment with the reason. The test then requires that difference. Each program is linked twice, so extend an existing
// one where that fits.
//
// # Random programs
//
// TestRandomPrograms builds testdata/programs/random against the release and against today's code. That program draws
// its handlers, the types of their results, and its history from a seed.
//
//   - Thousands of seeds run with package profilertest.
//   - A few run on real instances with a cache of 100 entries, and meet kills and planned stops during a long list. In
//     the end the program prints what each --state selects for `messages cancel` and `retry`. The instances also change
//     their version with each term, so that each version reads the journals, undos and archive of the other.
//   - One fills a cache that memory limits, with messages that fail before they succeed. Today's code has to remember
//     97 % as many ids as the release, and each version then opens the cache of the other.
//   - One has runs of workflows with branches and waits that time out, which resume shortly before their deadlines.
//   - One lets many messages fail under the memory limit of a pod, and prints what --search, --older-than and
//     --newer-than select after `acknowledge`.
//
// Both builds have to print the same; of an error they print what errors.Is and IsPermanent find, but not its text.
//
// A failure shows the seed, the first line that differs, and the command that repeats it. If the difference is
// intended, add a rule to random_intended_test.go. With -between OLD..NEW the test compares two commits.
package compat
