package manifest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const simpleYAMLFile = `# a comment
flags: # another
  - key: checkout
    type: boolean
    description: Größe, [see] https://example.com/a # why
    enabled: true
    variants: [{key: "on", value: true}, { key: 'off', value: false }]
    off: off

    default:
      variant: on
  - key: limits
    kind: config
    type: object
    value:
      most: 10
      list:
      - a b
      -   day: 2026-01-02
          id: 1.2.3
      - [0, {}, [], x]
segments:
- {key: staff, include: [ann, 7f3a-b-1]}
- key: beta
  include:
    - bob
`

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
	`null,`, "00000000000000000000", strings.Repeat("k", 1100),
}

// Tokens with a meaning in YAML, to insert at random positions.
var yamlTokens = []string{
	" ", "  ", "\n", "\r\n", "\r", "\t", "#", " #", ":", ": ", "-", "- ", ",", "[", "]", "{", "}", `"`, "'", `\`, "? ", "&a ",
	"*a", "!!str ", "|\n      ", ">+\n        ", "~", "null", "True", "0", "1e3", ".", "_", "0x", "<<: ",
	"%", "@", "---\n", "...\n", "\u0085", "\u2028",
	"\ufeff", "\xff", "\x00", "\u00a0", "\nschedules:\n", "\nflags:\n", "\n      most: 1", "\n- key: beta\n", "\n  - ", "\n- ",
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

func FuzzPlain(f *testing.F) {
	shop, err := os.ReadFile("../../examples/shop/flags.yaml")
	require.NoError(f, err)
	f.Add(string(shop))
	f.Add(simpleYAMLFile)
	f.Add(jsonFile)
	f.Add("segments:\n- key: a\n  include: &all [x]\n- key: b\n  include: *all\n")
	f.Add("segments:\n- key: a\n  name: \"x\n- key: b\"\n")
	f.Add("segments:\n- key: a\n  description: |+\n    x\n\n# y\n- key: a\nschedules:\n")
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
	for range 4000 {
		requireFastPathMatchesLibrary(t, mutate(simpleYAMLFile, yamlTokens))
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
		p := readSources([]Source{{Data: []byte(text)}}, false)
		require.Empty(t, p.findings)
		require.Len(t, p.objects, 3)
		for _, o := range p.objects {
			require.Nil(t, o.node, "%s of %q", o.name(), text)
		}
	}
}

func TestFastPath_SimpleFilesNeedNoNodes(t *testing.T) {
	content, _ := Parse(Source{Data: []byte(simpleYAMLFile)})
	exported, err := Export(content)
	require.NoError(t, err)
	documents := []string{
		simpleYAMLFile, "---\n" + simpleYAMLFile, "\ufeff" + strings.ReplaceAll(simpleYAMLFile, "\n", "\r\n"), string(exported),
	}
	for _, text := range documents {
		requireFastPathMatchesLibrary(t, text)
		p := readSources([]Source{{Data: []byte(text)}}, false)
		require.Len(t, p.objects, 4)
		for _, o := range p.objects {
			require.Nil(t, o.node, "%s of %q", o.name(), text)
		}
	}
}
