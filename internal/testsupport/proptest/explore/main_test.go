package main

import (
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

var sample = []string{"./testdata/sample"}

func TestExploreSeeds_RepeatsSeedInOneRound(t *testing.T) {
	var out strings.Builder
	err := exploreSeeds(t.Context(), options{packages: sample, seed: 8, duration: time.Hour}, &out)
	require.EqualError(t, err, "to repeat the failures:\n  make explore PKG=./testdata/sample RUN=TestSample_Fails SEED=8")
	require.Contains(t, out.String(), "compiling 2 property tests")
	require.Contains(t, out.String(), "first seed 7")
	require.Regexp(t, `rounds: 1, .* failed tests: 1\n$`, out.String())
}

func TestExploreSeeds_ReportsNewSeedOfFailure(t *testing.T) {
	var out strings.Builder
	err := exploreSeeds(t.Context(), options{packages: sample, pattern: "Fails", duration: time.Hour}, &out)
	round := regexp.MustCompile(`round 1: seed (\d+)`).FindStringSubmatch(out.String())
	require.NotNil(t, round, out.String())
	require.ErrorContains(t, err, "RUN=TestSample_Fails SEED="+round[1])
}

func TestExploreSeeds_RejectsEmptySelection(t *testing.T) {
	require.ErrorContains(t, exploreSeeds(t.Context(), options{packages: sample, pattern: "Typo"}, io.Discard), "check PKG and RUN")
	require.ErrorContains(t, exploreSeeds(t.Context(), options{packages: []string{"./typo"}}, io.Discard), "list packages")
}

func TestFindTestsInFile_RejectsSeedInHelper(t *testing.T) {
	_, err := findTestsInFile("p_test.go", "package p; func checkAll() { proptest.Check(nil, nil) }")
	require.ErrorContains(t, err, "checkAll is not a test")
}
