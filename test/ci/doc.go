// Package ci tests the scripts with which .ci/run reads the output of tests.
package ci
