package manifest

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/format/charset"
)

const jsonFile = `{
  "segments": [{"key": "beta", "include": ["a", "\u00e9\ud83d\ude00\/"]}],
  "flags": [
    {
      "key": "limit", "type": "object", "enabled": true,
      "variants": [{"key": "low", "value": {"most": 10, "factor": -1.25}}, {"key": "high", "value": {"most": [20, "\u00e9\/<"], "\u0061": {}}}],
      "rules": [{"id": "beta", "if": [{"operator": "segment", "values": ["beta"]}], "then": {"variant": "high"}}],
      "default": {"variant": "low"}
    },
	{"key": "a", "type": "boolean", "default": {"split": {"on": "10%", "off": "90%"}}}
  ],
  "schedules": []
}
`

// Tokens with a meaning in JSON, to insert at random positions.
var jsonTokens = []string{
	" ", "\n", "\r\n", "\t", ",", ":", `"`, "0", ".0", "e2", "e999", "-", "null", "[]", "{}", `\n`, `\ud83d`, `\u0000`, "#",
	`"key":"b",`, `"if":null,`, `"description":"x",`, `"flags":[],`, `"other":[],`, `{},`,
	`null,`, "00000000000000000000", strings.Repeat("k", 1100), "\r", "\u0085", "\u2028", "\ufeff", "\xff", "\x00",
}

// requireFastPathMatchesLibrary checks that the fast path and the library yield the same content and findings.
func requireFastPathMatchesLibrary(t *testing.T, text string) {
	var said [2]string
	for i, nodes := range []bool{true, false} {
		p := readSources([]Source{{Name: "a.yaml", Data: []byte(text)}}, nodes)
		said[i] = fmt.Sprintln(p.findings, p.content.StatesSchedules, len(p.content.Schedules))
		for _, o := range p.objects {
			said[i] += fmt.Sprintln(o.name(), o.position)
		}
		for _, f := range p.content.Flags {
			said[i] += string(f.Canonical())
		}
		for _, s := range p.content.Segments {
			said[i] += string(s.Canonical())
		}
	}
	require.Equal(t, said[0], said[1], "%q", text)
}

func FuzzFastPath(f *testing.F) {
	f.Add(jsonFile)
	f.Fuzz(requireFastPathMatchesLibrary)
}

func TestFastPath_MatchesLibraryOnMutatedFiles(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	mutate := func(text string, signs []string) string {
		for range 1 + random.IntN(2) {
			at := random.IntN(len(text))
			text = text[:at] + signs[random.IntN(len(signs))] + text[min(at+random.IntN(3), len(text)):]
		}
		return text
	}
	for range 1000 {
		requireFastPathMatchesLibrary(t, mutate(jsonFile, jsonTokens))
	}
}

func TestFastPath_JSONNeedsNoNodes(t *testing.T) {
	documents := []string{
		jsonFile, "\ufeff\n" + strings.ReplaceAll(jsonFile, "\n", "\r\n"), strings.ReplaceAll(jsonFile, "\n", ""),
	}
	for _, text := range documents {
		requireFastPathMatchesLibrary(t, text)
		p := &parser{seen: map[string]int{}}
		require.True(t, p.parseFastPath(charset.Decode([]byte(text))), text)
		require.Empty(t, p.findings)
		require.Len(t, p.objects, 3)
		for _, o := range p.objects {
			require.Nil(t, o.node, "%s of %q", o.name(), text)
		}
	}
}

func TestReadSources_KeepsNodesOnlyOnRequest(t *testing.T) {
	sources := []Source{{Data: []byte("flags:\n- {key: a, type: boolean, default: \"off\"}\n")}}
	require.Nil(t, readSources(sources, false).objects[0].node)
	require.NotNil(t, readSources(sources, true).objects[0].node)
}
