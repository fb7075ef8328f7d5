package evaluator

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// sharedCaseDefinitions returns the canonical JSON of all definitions in the shared cases, which use every field.
func sharedCaseDefinitions(t testing.TB) (flags, segments [][]byte) {
	paths, err := filepath.Glob("testdata/cases/*.json")
	require.NoError(t, err)
	for _, path := range paths {
		var file struct {
			Flags    []json.RawMessage `json:"flags"`
			Segments []json.RawMessage `json:"segments"`
		}
		data, err := os.ReadFile(path)
		require.NoError(t, err)
		require.NoError(t, json.Unmarshal(data, &file), path)
		for _, text := range file.Flags {
			if f, err := decodeFlag(text); err == nil {
				flags = append(flags, f.Canonical())
				if len(f.Check()) == 0 {
					flags = append(flags, f.WithRanges(nil).Canonical())
				}
			}
		}
		for _, text := range file.Segments {
			if s, err := decodeSegment(text); err == nil {
				segments = append(segments, s.Canonical())
			}
		}
	}
	golden, err := os.ReadFile("testdata/canonical.json")
	require.NoError(t, err)
	require.NotEmpty(t, segments)
	segments = append(segments,
		[]byte(
			`{"key":"s","name":"n","description":"d","annotations":{"a":"b"},"by":"plan","include":["x","on"],"exclude":["y"],"rules":[{"if":[{"attribute":"a","operator":"exists"}]}]}`,
		))
	return append(flags, golden[:len(golden)-1]), segments
}

// The hand-written reader accepts every canonical definition and agrees with the JSON library.
func TestReader_DecodesCanonicalDefinitions(t *testing.T) {
	flags, segments := sharedCaseDefinitions(t)
	require.Greater(t, len(flags), 50)
	for _, data := range flags {
		want, err := decodeFlag(data)
		require.NoError(t, err)
		for _, own := range []bool{true, false} {
			got, rest, ok := readFlag(append(data, ",more"...), own)
			require.True(t, ok, string(data))
			require.Equal(t, ",more", string(rest))
			require.Equal(t, want, got, string(data))
		}
	}
	for _, data := range segments {
		want, err := decodeSegment(data)
		require.NoError(t, err)
		got, rest, ok := readSegment(data, true)
		require.True(t, ok && len(rest) == 0, string(data))
		require.Equal(t, want, got)
	}
}

// requireReaderMatchesLibrary checks that the hand-written reader, if it accepts data, agrees with the JSON library.
func requireReaderMatchesLibrary(t require.TestingT, data []byte) {
	for _, own := range []bool{true, false} {
		if got, rest, ok := readFlag(data, own); ok && len(rest) == 0 {
			want, err := decodeFlag(data)
			require.NoError(t, err, string(data))
			require.Equal(t, want, got, string(data))
		}
		if got, rest, ok := readSegment(data, own); ok && len(rest) == 0 {
			want, err := decodeSegment(data)
			require.NoError(t, err, string(data))
			require.Equal(t, want, got, string(data))
		}
	}
}

// For almost canonical input, the hand-written reader either falls back or agrees with the library.
func TestReader_AgreesWithLibraryOnNearlyCanonicalInput(t *testing.T) {
	flags, segments := sharedCaseDefinitions(t)
	all := append(flags, segments...)
	scraps := []string{
		"", "\"", ",", "{", "}", "[", "]", ":", "\\", "\\u00e9", "\\ud800", "null", "true", "false", "0",
		"-1", "1e3", "007", " ", "\n", "\x00", "\xff", "é",
		`"key":"x"`, `,"key":"x"`, `"on"`, `"values":[]`, `,"enabled":false`, `{}`, "99999999999999999999",
	}
	proptest.Check(t, func(t *rapid.T) {
		data := append([]byte(nil), rapid.SampledFrom(all).Draw(t, "definition")...)
		for range rapid.IntRange(1, 2).Draw(t, "changes") {
			at := rapid.IntRange(0, len(data)).Draw(t, "at")
			end := min(len(data), at+rapid.IntRange(0, 6).Draw(t, "away"))
			data = append(data[:at:at], append([]byte(rapid.SampledFrom(scraps).Draw(t, "scrap")), data[end:]...)...)
		}
		requireReaderMatchesLibrary(t, data)
	})
}

func FuzzDefinition(f *testing.F) {
	flags, segments := sharedCaseDefinitions(f)
	for _, data := range append(flags, segments...) {
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) { requireReaderMatchesLibrary(t, data) })
}

// withDuplicatedFields returns variations of a definition in which one field is duplicated, either adjacently or at the end of its object.
func withDuplicatedFields(t *testing.T, data []byte) (all [][]byte) {
	d := jsontext.NewDecoder(bytes.NewReader(data))
	insert := func(at int, m [2]int) {
		out := append(slices.Clone(data[:at]), ',')
		all = append(all, append(append(out, data[m[0]:m[1]]...), data[at:]...))
	}
	var value func()
	value = func() {
		token, err := d.ReadToken()
		require.NoError(t, err)
		switch token.Kind() {
		case '[':
			for d.PeekKind() != ']' {
				value()
			}
			_, err = d.ReadToken()
			require.NoError(t, err)
		case '{':
			var members [][2]int
			for d.PeekKind() != '}' {
				from := int(d.InputOffset())
				from += bytes.IndexByte(data[from:], '"')
				value() // its name
				value()
				members = append(members, [2]int{from, int(d.InputOffset())})
			}
			end := int(d.InputOffset())
			_, err = d.ReadToken()
			require.NoError(t, err)
			for _, m := range members {
				insert(m[1], m)
				insert(end, m)
			}
		}
	}
	value()
	return all
}

// The library rejects duplicate fields, so the hand-written reader must not accept them at any position.
func TestReader_RejectsDuplicateFields(t *testing.T) {
	if testing.Short() {
		t.Skip("long, and no two goroutines in it")
	}
	flags, segments := sharedCaseDefinitions(t)
	rejected := func(data []byte, err error) {
		var problems Problems
		require.ErrorAs(t, err, &problems, string(data))
		require.Equal(t, "decode.duplicate", problems[0].Code, string(data))
	}
	count := 0
	for _, definition := range flags {
		for _, data := range withDuplicatedFields(t, definition) {
			count++
			for _, own := range []bool{true, false} {
				_, rest, ok := readFlag(data, own)
				require.False(t, ok && len(rest) == 0, string(data))
			}
			_, err := DecodeFlag(data)
			rejected(data, err)
			_, err = FlagOf(data)
			rejected(data, err)
		}
	}
	for _, definition := range segments {
		for _, data := range withDuplicatedFields(t, definition) {
			count++
			for _, own := range []bool{true, false} {
				_, rest, ok := readSegment(data, own)
				require.False(t, ok && len(rest) == 0, string(data))
			}
			_, err := DecodeSegment(data)
			rejected(data, err)
			_, err = SegmentOf(data)
			rejected(data, err)
		}
	}
	require.Greater(t, count, 1000)
}
