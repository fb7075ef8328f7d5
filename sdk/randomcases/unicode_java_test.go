package main

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
)

// The JDK and RE2/J have other Unicode versions than Go, so the Java SDK carries Go's tables.
func TestUnicode_JavaTablesMatchGo(t *testing.T) {
	skipUnlessUnicode15(t)
	const path = "../java/src/main/resources/com/github/hoistflags/internal/unicode.txt"
	canonical := func(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }
	tables := map[string]string{
		"=lower": formatMapping(unicode.ToLower), "=fold": formatMapping(unicode.SimpleFold),
		"any": " 0:10ffff", "ascii": " 0:7f",
	}
	for alias, name := range unicode.CategoryAliases {
		tables[canonical(alias)] = " @" + name
	}
	for _, classes := range []map[string]*unicode.RangeTable{unicode.Categories, unicode.Scripts} {
		for name, table := range classes {
			tables[canonical(name)] = formatRanges(table)
		}
	}
	var want strings.Builder
	fmt.Fprintf(&want, "# Code generated from Unicode %s by \"go test ./sdk/randomcases -update\". DO NOT EDIT.\n", unicode.Version)
	for _, name := range slices.Sorted(maps.Keys(tables)) {
		want.WriteString(name + tables[name] + "\n")
	}
	if *update {
		require.NoError(t, os.WriteFile(path, []byte(want.String()), 0o644))
	}
	have, err := os.ReadFile(path)
	require.NoError(t, err)
	require.Equal(t, want.String(), string(have), "run go test ./sdk/randomcases -update")
}

// formatMapping lists the letters that mapping changes, as FROM:TO.
func formatMapping(mapping func(rune) rune) string {
	var text strings.Builder
	for r := range rune(unicode.MaxRune + 1) {
		if to := mapping(r); to != r {
			fmt.Fprintf(&text, " %x:%x", r, to)
		}
	}
	return text.String()
}

// formatRanges lists the members of a table, as FIRST:LAST or single code points.
func formatRanges(table *unicode.RangeTable) string {
	var text strings.Builder
	add := func(first, last, stride uint32) {
		if stride == 1 {
			fmt.Fprintf(&text, " %x:%x", first, last)
			return
		}
		for r := first; r <= last; r += stride {
			fmt.Fprintf(&text, " %x", r)
		}
	}
	for _, r := range table.R16 {
		add(uint32(r.Lo), uint32(r.Hi), uint32(r.Stride))
	}
	for _, r := range table.R32 {
		add(r.Lo, r.Hi, r.Stride)
	}
	return text.String()
}
