// Package table times each feature through each of its interfaces, beside PostgreSQL or DBOS and the last release.
//
//	make bench-table
//
// docs/benchmarks.md has the method, and CONTRIBUTING.md the options. To add a row, name it in rows_test.go, and add
// its work to the programs of both sides. They are in internal and testdata, and package turn describes what they
// answer.
package table
