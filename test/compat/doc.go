// Package compat checks that programs, scripts and settings of the latest release work with this version.
//
// It compares names: both builds print facts, one a line, such as `flag run --name` or `setting failover.delay = 1000`,
// and each fact of the release must be one of this version. It also compares behaviour: with -all, the release's own
// tests and examples run against today's code, as far as they use only exported names.
//
// The release's adapters have to build with today's core. What either version has stored has to open in the other, and
// both have to work in one cluster; the tests for that are in release040_test.go and formats_test.go.
//
// testdata/exceptions.txt lists the facts and tests that were given up on purpose, each with its reason.
package compat
