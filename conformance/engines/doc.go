// Package engines holds the importers to the official engines of the systems they read: random flags and contexts get the same
// answers from both. `make importers` runs it. It is a module of its own, so that hoist depends on none of these engines.
package engines
