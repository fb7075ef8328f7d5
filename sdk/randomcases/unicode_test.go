package main

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "regenerate the Unicode tables of the Node and Java SDKs")

// skipUnlessUnicode15 skips a test that derives the tables of an SDK from those of Go, if Go has another version than the specification.
func skipUnlessUnicode15(t *testing.T) {
	t.Helper()
	if unicode.Version != "15.0.0" {
		t.Skipf("the SDKs use Unicode 15, and this Go has Unicode %s; run the test with Go 1.26", unicode.Version)
	}
}

// Random cases try a few letters. This test compares all of them.
func TestUnicode_NodeHasTheTablesOfGo(t *testing.T) {
	skipUnlessUnicode15(t)
	const path = "../node/src/evaluator/unicode.ts"
	var lower, classes []string
	for _, r := range unicode.CaseRanges {
		if distance := r.Delta[unicode.LowerCase]; distance == unicode.UpperLower {
			lower = append(lower, fmt.Sprintf("[%#x, %#x, 2, 1],", r.Lo, r.Hi))
		} else if distance != 0 {
			lower = append(lower, fmt.Sprintf("[%#x, %#x, 1, %d],", r.Lo, r.Hi, distance))
		}
	}
	for _, alias := range slices.Sorted(maps.Keys(unicode.CategoryAliases)) {
		classes = append(classes,
			fmt.Sprintf("[%q, %q],", strings.ToLower(strings.ReplaceAll(alias, "_", "")), unicode.CategoryAliases[alias]))
	}
	lines := func(entries []string, perLine int) (text string) {
		for line := range slices.Chunk(entries, perLine) {
			text += "  " + strings.Join(line, " ") + "\n"
		}
		return text
	}
	want := fmt.Sprintf(`// Code generated from Unicode %s by "go test ./sdk/randomcases -update". DO NOT EDIT.

/** The letters that have a lower case, and how far away that is. */
export const LOWER_CASE: [first: number, last: number, step: number, distance: number][] = [
%s];

/** The short names of categories by their long ones. */
export const CATEGORIES = new Map([
%s]);
`, unicode.Version, lines(lower, 4), lines(classes, 4))
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(want), 0o644))
	}
	have, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, want, string(have), "run go test ./sdk/randomcases -update")
}
