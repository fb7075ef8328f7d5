package evaluator_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

// quotedStringList returns n JSON strings prefix0…, separated by commas.
func quotedStringList(prefix string, n int) string {
	list := make([]string, n)
	for i := range list {
		list[i] = fmt.Sprintf("%q", fmt.Sprintf("%s%d", prefix, i))
	}
	return strings.Join(list, ",")
}

// benchCase is a benchmark flag with a context that takes its longest evaluation path.
type benchCase struct {
	name, flag string
	more       []string // other flags and segments
}

const evenSplitJSON = `{"split":{"salt":"s","weights":[{"variant":"on","weight":50000},{"variant":"off","weight":50000}]}}`

func flagWithFiveRules() string {
	rules := make([]string, 5)
	for i := range rules {
		rules[i] = fmt.Sprintf(`{"id":"r%d","if":[{"attribute":"country","operator":"in","values":["c%d","d%d"]}],"then":{"variant":"on"}}`,
			i, i, i)
	}
	return `{"key":"f",` + onOffFields + `,"rules":[` + strings.Join(rules, ",") + `],"default":{"variant":"off"}}`
}

const sampleContextJSON = `{"targetingKey":"user-42","country":"c4","plan":"pro","age":31,"email":"Ann@Example.com","version":"2.1.0-rc.1","address":"10.1.2.3","when":"2026-05-01T12:00:00.5+02:00"}`

func coreBenchCases() []benchCase {
	return []benchCase{
		{name: "static boolean", flag: `{"key":"f",` + onOffFields + `,"default":{"variant":"on"}}`},
		{name: "disabled", flag: strings.Replace(`{"key":"f",`+onOffFields+`,"default":{"variant":"on"}}`, `"enabled":true,`, "", 1)},
		{name: "config", flag: `{"key":"f","kind":"config","type":"string","value":"180s"}`},
		{
			name: "object",
			flag: `{"key":"f","type":"object","enabled":true,"variants":[{"key":"a","value":{"x":[1,2]}}],"default":{"variant":"a"}}`,
		},
		{name: "five rules, last matches", flag: flagWithFiveRules()},
		{name: "split half", flag: `{"key":"f",` + onOffFields + `,"default":` + evenSplitJSON + `}`},
		{
			name: "list of 10000",
			flag: flagServingOnIfClauses("f",
				`{"attribute":"targetingKey","operator":"in","values":[`+quotedStringList("user-", 10_000)+`]}`),
		},
		{
			name: "segment of 10000", flag: flagServingOnIfClauses("f", `{"operator":"segment","values":["s"]}`),
			more: []string{`{"key":"s","include":[` + quotedStringList("user-", 10_000) + `]}`},
		},
		{
			name: "prerequisite",
			flag: `{"key":"f",` + onOffFields + `,"prerequisites":[{"flag":"p","variants":["on"]}],"default":{"variant":"on"}}`,
			more: []string{`{"key":"p",` + onOffFields + `,"default":{"variant":"on"}}`},
		},
	}
}

// benchSnapshot puts the shape among 1,000 other flags.
func benchSnapshot(t testing.TB, s benchCase) *evaluator.Snapshot {
	texts := append([]string{s.flag}, s.more...)
	for i := range 1000 {
		texts = append(texts, fmt.Sprintf(`{"key":"other-%d",%s,"default":{"variant":"on"}}`, i, onOffFields))
	}
	return snapshotAtRevision7(t, texts...)
}

// mustNotAllocate fails the benchmark if run allocates.
func mustNotAllocate(b *testing.B, run func()) {
	b.Helper()
	if n := testing.AllocsPerRun(100, run); n > 0 {
		b.Fatalf("%v allocations per run", n)
	}
}

func BenchmarkEvaluate(b *testing.B) {
	for _, s := range coreBenchCases() {
		b.Run(strings.ReplaceAll(s.name, " ", "-"), func(b *testing.B) {
			snapshot, c := benchSnapshot(b, s), parseContext(b, sampleContextJSON)
			mustNotAllocate(b, func() { snapshot.Evaluate("f", c) })
			b.ReportAllocs()
			for b.Loop() {
				snapshot.Evaluate("f", c)
			}
		})
	}
}

func BenchmarkParseContext(b *testing.B) {
	data := []byte(sampleContextJSON)
	var c evaluator.Context
	mustNotAllocate(b, func() { require.NoError(b, evaluator.ParseContext(data, &c)) })
	b.ReportAllocs()
	for b.Loop() {
		if err := evaluator.ParseContext(data, &c); err != nil {
			b.Fatal(err)
		}
	}
}

// snapshotWithFlags returns a snapshot of n simple flags.
func snapshotWithFlags(t testing.TB, n int) *evaluator.Snapshot {
	changes := evaluator.Changes{Revision: 1}
	for i := range n {
		changes.Flags = append(changes.Flags,
			compileFlag(t, fmt.Sprintf(`{"key":"service.feature-%d",%s,"default":{"variant":"on"}}`, i, onOffFields)))
	}
	return evaluator.EmptySnapshot("epoch").With(changes)
}

func BenchmarkChangeOneOf100000(b *testing.B) {
	s := snapshotWithFlags(b, 100_000)
	s.Flags()
	text := []byte(fmt.Sprintf(`{"key":"service.feature-77",%s,"default":{"variant":"off"}}`, onOffFields))
	b.Run("decode-compile-with", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			f, err := evaluator.DecodeFlag(text)
			require.NoError(b, err)
			c, err := evaluator.Compile(f)
			require.NoError(b, err)
			s.With(evaluator.Changes{Revision: 2, Flags: []*evaluator.Compiled{c}})
		}
	})
	c := compileFlag(b, string(text))
	b.Run("sorted-flags-after-it", func(b *testing.B) {
		for b.Loop() {
			s.With(evaluator.Changes{Revision: 2, Flags: []*evaluator.Compiled{c}}).Flags()
		}
	})
	next := s.With(evaluator.Changes{Revision: 2, Flags: []*evaluator.Compiled{c}})
	b.Run("since", func(b *testing.B) {
		for b.Loop() {
			next.Since(1)
		}
	})
}

func BenchmarkDecodeCompile(b *testing.B) {
	text := []byte(fmt.Sprintf(`{"key":"service.feature-77",%s,"default":{"variant":"off"}}`, onOffFields))
	b.Run("decode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := evaluator.DecodeFlag(text); err != nil {
				b.Fatal(err)
			}
		}
	})
	f, err := evaluator.DecodeFlag(text)
	require.NoError(b, err)
	b.Run("compile", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := evaluator.Compile(f); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("canonical", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			f.Canonical()
		}
	})
}

func BenchmarkBucket(b *testing.B) {
	for b.Loop() {
		evaluator.Bucket("checkout/default", "a1b2c3d4-0000-4000-8000-000000000000")
	}
}
