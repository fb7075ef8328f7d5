// Package conformance runs the OpenFeature evaluation suite against a live hoist with the stock Go OFREP provider: the
// feature files, the client and the provider were written by others, and the server is the real binary.
//
// Its invariant: every scenario of the feature files either runs or is excluded by name with a reason, and both
// together are as many as the suite says it has.
//
// Programs in JavaScript, Python and Java, each with its language's official SDK and OFREP provider, answer one table of questions beside
// Go. What they need is installed in exact versions from npm, PyPI and Maven Central; where a language is not there, its tests are skipped.
//
//	make conformance   # or: cd conformance && go test ./...
//
// `make test` runs it with -short: the suite, and whatever else needs only Go.
package conformance
