// Package proptest seeds the property tests, so that every run of a commit checks the same cases. The test option -rapid.seed selects
// other cases, and "make explore" passes new values for it. Only tests import this package.
package proptest

import (
	"flag"
	"fmt"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

const (
	seedOption  = "rapid.seed"
	defaultSeed = 1
)

// The testing package parses the command line later, so options override these defaults.
func init() {
	if readSeed() == 0 { // otherwise RAPID_SEED is set
		setOption(seedOption, strconv.Itoa(defaultSeed))
	}
	setOption("rapid.nofailfile", "true")
}

// Check is rapid.Check with a fixed seed. It does not read or write fail files, and a failure prints the command that repeats it.
func Check(t testing.TB, property func(*rapid.T)) {
	t.Helper()
	reportSeedOnFailure(t)
	rapid.Check(isolatedTest{t}, property)
}

// Seeds returns count seeds for a test with its own generator: 0 to count-1 by default. A failure prints the command that repeats it.
func Seeds(t testing.TB, count int) []uint64 {
	t.Helper()
	reportSeedOnFailure(t)
	seeds := make([]uint64, count)
	for i := range seeds {
		seeds[i] = readSeed() - defaultSeed + uint64(i)
	}
	return seeds
}

// UsesDefaultSeed reports whether the default cases run. Only then may a test assert how much its generated cases covered.
func UsesDefaultSeed() bool {
	return readSeed() == defaultSeed
}

// isolatedTest hides a test's deadline from rapid, which would check fewer cases on a slow machine.
type isolatedTest struct{ testing.TB }

// Name hides stale fail files: rapid looks them up by the test's name, and has no option to ignore them. The result is still valid
// for -run.
func (t isolatedTest) Name() string {
	return t.TB.Name() + "/"
}

func reportSeedOnFailure(t testing.TB) {
	t.Helper()
	if readSeed() == 0 {
		t.Fatalf(`invalid -%s "0": expected a positive number; "make explore" tries new seeds`, seedOption)
	}
	t.Cleanup(func() {
		t.Helper()
		if t.Failed() {
			test, _, _ := strings.Cut(t.Name(), "/")
			t.Logf("to repeat this failure: go test %s -run '^%s$' -%s=%d", findPackage(), regexp.QuoteMeta(test), seedOption, readSeed())
		}
	})
}

// findPackage returns the folder of the package under test, relative to its module.
func findPackage() string {
	build, ok := debug.ReadBuildInfo()
	if !ok {
		return "."
	}
	return "." + strings.TrimPrefix(strings.TrimSuffix(build.Path, ".test"), build.Main.Path)
}

func readSeed() uint64 {
	return flag.Lookup(seedOption).Value.(flag.Getter).Get().(uint64)
}

func setOption(name, value string) {
	if err := flag.Set(name, value); err != nil {
		panic(fmt.Sprintf("set -%s: %v", name, err))
	}
}
