// Package compat checks the promises of docs/upgrade.md. It builds one old commit, the latest release, which the file
// testdata/latest names.
//
// # Stored data
//
// The subfolder stored has the state directories and backups of all releases, and the test that opens them.
//
// # The upgrade and the way back
//
// The tests in upgrade*_test.go change the instances between the release and today's code, one at a time, while work
// is open.
//
// # The release's manual
//
// TestProgram compares subcommands, flags, settings, routes and metrics. Both builds print facts, one a line, such as
// `flag run --name` or `setting failover.delay = 1000`, and each fact of the release must be one of this version.
// TestAPI compares the Go names that the manual shows. The file testdata/exceptions.txt lists the facts that were given
// up on purpose, each with its reason.
//
// The tests TestOutcomes… run the manual's programs from testdata/programs through a scenario: with the release, with
// today's instance, and with today's library too. These outcomes have to be equal: the lines on the program's standard
// output, its HTTP responses, the final states of the messages, which of them are listed as repeated, and the user's
// own entries. If a difference is intended, copy it from the failure into the program's file changed.txt, below a
// comment with the reason. The test then requires that difference.
//
// A program prints each effect with its key, and nothing that depends on time or chance. It prints "ready" when it has
// started, and files in its working directory make its receivers fail or wait. It needs no go.mod.
package compat
