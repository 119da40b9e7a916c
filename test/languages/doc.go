// Package languages tests the hooks for other languages than Go on real clusters: the package for Node.js as a user
// installs it, the programs of docs/any-language.md, and the examples for Java and shell.
//
//	.ci/run languages
//
// The tests need Node.js with npm, Python, a JDK, Redis, curl and jq.
package languages
