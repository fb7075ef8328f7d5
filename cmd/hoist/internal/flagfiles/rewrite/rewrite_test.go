package rewrite

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/manifest"
)

const commentedFile = `# yaml-language-server: $schema=./.schema/flags.json
x-team: &team {type: boolean, owner: search, enabled: true, default: "off"}

flags:
  # The checkout.
  - key: checkout
    type: boolean
    enabled: true # since May
    rules: # first match
      # Testers first.
      - id: beta
        if: [{attribute: plan, operator: in, values: [team, pro]}]
        then: "on"
      - id: rest
        then: {split: {"on": 10%, "off": 90%}} # raise weekly
    default: "off" # fallback
    # End of checkout.

  # The color.
  - key: color
    type: string
    variants: {blue: b, green: g}
    "off": blue
    default: &color blue
    description: |
      Text
      # not a comment

  -   {<<: *team,   key: spelling}
  - {key: theme, type: string, variants: {blue: b, red: r}, "off": blue, default: *color}

# The audiences.
segments:
  - key: staff
    include:
      - zoe # support
      - ann
`

// stored returns the content that an environment has after each text was applied in turn.
func stored(t *testing.T, texts ...string) (content fsm.Content) {
	for _, text := range texts {
		previous := content
		var findings manifest.Findings
		content, findings = manifest.Parse(manifest.Source{Name: "environment.yaml", Data: []byte(text)})
		require.False(t, findings.Failed(), findings)
		for i, f := range content.Flags {
			content.Flags[i] = f.WithRanges(nil)
			for _, old := range previous.Flags {
				if old.Key == f.Key {
					content.Flags[i] = f.WithRanges(old)
				}
			}
		}
	}
	return content
}

// rewriteFile returns the text of a file after it was updated to target, or "" if it is untouched.
func rewriteFile(name, text string, target fsm.Content) (string, error) {
	sources := []manifest.Source{{Name: name, Data: []byte(text)}}
	_, contents, _ := manifest.ParseEach(sources...)
	update, err := Files(sources, contents, target, name)
	if len(update.Changed) == 0 {
		return "", err
	}
	if update.Loaded.Findings.Failed() {
		return "", fmt.Errorf("the updated file is invalid: %v", update.Loaded.Findings)
	}
	return string(update.Changed[0].Data), err
}

func between(from, to string) string {
	return commentedFile[strings.Index(commentedFile, from):strings.Index(commentedFile, to)]
}

// Each case edits the text, applies the result, and expects the original file to be updated to exactly that text.
func TestFiles_ChangesOnlyWhatDiffers(t *testing.T) {
	for name, pairs := range map[string][]string{
		"option":         {"true # since", "false # since"},
		"variant served": {`"off" # fallback`, `"on" # fallback`},
		"new split":      {`"off" # fallback`, `{split: {"on": 100%}} # fallback`},
		"weights":        {`10%, "off": 90%`, `12.5%, "off": 87.5%`},
		"values":         {"team, pro", "team, pro, free"},
		"new field":      {"# fallback\n", "# fallback\n    owner: shop\n"},
		"removed rule":   {between("      - id: rest", `    default: "off" #`), ""},
		"variants":       {"green: g", "green: g2, red: r"},
		"merged field":   {"-   {<<: *team,   key: spelling}", "- {<<: *team, key: spelling, owner: shop, enabled: false}"},
		"alias":          {"default: *color", "default: red"},
		"segment":        {"- ann\n", "- bob\n"},
		"removed item":   {between("  # The checkout", "\n  # The color"), ""},
		"emptied list":   {"segments:\n  - key: staff\n    include:\n      - zoe # support\n      - ann\n", "segments: []\n"},
		"new items": {"*color}\n", "*color}\n  - key: new\n    kind: config\n    type: string\n    value: x\n",
			"- ann\n", "- ann\n  - key: vip\n"},
	} {
		t.Run(name, func(t *testing.T) {
			want := strings.NewReplacer(pairs...).Replace(commentedFile)
			target := stored(t, commentedFile, want)
			got, err := rewriteFile("flags.yaml", commentedFile, target)
			require.NoError(t, err)
			require.Equal(t, want, got)

			got, err = rewriteFile("flags.yaml", strings.ReplaceAll(commentedFile, "\n", "\r\n"), target)
			require.NoError(t, err)
			require.Equal(t, strings.ReplaceAll(want, "\n", "\r\n"), got)
		})
	}
}

func TestFiles_IgnoresOrderOfSets(t *testing.T) {
	reordered := strings.NewReplacer("team, pro", "pro, team", "zoe", "ann", "- ann", "- zoe",
		"{blue: b, green: g}", "[{key: green, value: g}, {key: blue, value: b}]",
		`{"on": 10%, "off": 90%}`, `{weights: [{variant: "on", weight: 10000}, {variant: "off", weight: 90000}]}`).Replace(commentedFile)
	got, err := rewriteFile("flags.yaml", commentedFile, stored(t, commentedFile, reordered))
	require.NoError(t, err)
	require.Empty(t, got)
}

func TestFiles_RejectsEditOfSharedNodes(t *testing.T) {
	for want, pairs := range map[string][]string{
		"flags.yaml: the anchor &color in line 24 must change, but line 30 uses it too": {"&color blue", "green", "*color", "blue"},
		"the anchor &color":           {between("  # The color", "  -   {<<"), "", "*color", "blue"},
		"cannot update flag spelling": {"owner: search, ", ""},
	} {
		_, err := rewriteFile("flags.yaml", commentedFile, stored(t, strings.NewReplacer(pairs...).Replace(commentedFile)))
		require.ErrorContains(t, err, want)
	}
}

func TestFiles_HandlesOtherLayouts(t *testing.T) {
	target := stored(t, `segments: [{key: a, name: "😀", include: ["1"]}, {key: b}]`)
	for _, c := range []struct{ name, text, want string }{
		{"a.json", `{"segments": [{"name": "\ud83d\ude00", "key": "a"}]}`, `{
  "segments": [
    {
      "name": "😀",
      "key": "a",
      "include": [
        "1"
      ]
    },
    {
      "key": "b"
    }
  ]
}
`},
		{"a.yaml", "# Top.\nsegments: [{key: a}] # all",
			"# Top.\nsegments: [{key: a, name: \"\\U0001F600\", include: [\"1\"]}, {key: b}] # all\n"},
		{"a.yaml", "segments:\n- key: b\n---\n# Second.\nsegments:\n-\n  key: a\n  name: 😀\n---\n",
			"segments:\n- key: b\n---\n# Second.\nsegments:\n-\n  key: a\n  name: 😀\n  include: [\"1\"]\n---\n"},
		{"a.yaml", "# Top.\nflags: []\nsegments:\n",
			"# Top.\nflags: []\nsegments:\n  - key: a\n    name: \"\\U0001F600\"\n    include: [\"1\"]\n  - key: b\n"},
	} {
		got, err := rewriteFile(c.name, c.text, target)
		require.NoError(t, err, c.text)
		require.Equal(t, c.want, got)
	}
}

func TestFiles_UpdatesSchedulesAndTemplates(t *testing.T) {
	const text = `schedules:
  - flag: a
    variant: "on"
    base: "off"
    levels:
      - {at: "2030-12-01T07:00:00+01:00", weight: 10000} # Berlin
templates:
  - key: slow
    plan: {analysis: none, generate: {list: [10, 100], hold: 1h}}
`
	want := strings.NewReplacer("10000", "20%", "[10,", "[20,").Replace(text)
	got, err := rewriteFile("flags.yaml", text, stored(t, want))
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestFiles_AddsNewItemsToDefaultFile(t *testing.T) {
	const text = "segments: [{key: a}]"
	sources := []manifest.Source{{Name: "team.yaml", Data: []byte(text)}}
	_, contents, _ := manifest.ParseEach(sources...)
	update, err := Files(sources, contents, stored(t, "segments: [{key: a}, {key: b}]"), "flags.yaml")
	require.NoError(t, err)
	require.Equal(t, []manifest.Source{{Name: "flags.yaml", Data: []byte("segments:\n  - key: b\n")}}, update.Changed)
}

// Like TestFiles_ChangesOnlyWhatDiffers, for layouts that the YAML encoder would not reproduce.
func TestFiles_KeepsTextOfUneditedValues(t *testing.T) {
	const block = `flags:
-   owner: shop
    key:     banner   # aligned
    description: |
        Party 🎉

    type: boolean
    rules:
    # Staff first.
    -   id: staff
        if:
        - { attribute: team, operator: in, values: [ 'é', qa ] }
        then: "on"
    -   id: rest
        then: "off"
    default: "off"
`
	const json = "{\n    \"flags\": [{\"key\": \"a\", \"kind\": \"config\", \"type\": \"object\", \"value\": {\"n\": 1, \"s\": \"x\"}}]\n}\n"
	for _, c := range []struct{ name, text, old, edited string }{
		{"a.yaml", block, "qa ]", "support ]"},
		{"a.yaml", block, "owner: shop\n    key", "key"},
		{"a.yaml", block, "    -   id: rest\n        then: \"off\"\n", ""},
		{"a.yaml", block, "default: \"off\"\n", "default: \"on\"\n    enabled: true\n"},
		{"a.yaml", "segments: [ {key: a,  name: one}, {key: b,  name: one} ]\n", "one", "three"},
		{"a.yaml", strings.Replace(block, "id: rest\n", "id: rest\n        disabled: true # why\n", 1), "true # why", "false # why"},
		{"a.yaml", "x-a: &a {tags: [x]}\nflags:\n  - <<: *a\n    type: boolean\n    default: 'on'\n    key: b\n", "b\n", "b\n    tags: []\n"},
		{"a.json", json, `1, "s": "x"`, `200, "s": "z"`},
	} {
		want := strings.ReplaceAll(c.text, c.old, c.edited)
		got, err := rewriteFile(c.name, c.text, stored(t, want))
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
}

func TestFiles_WritesAssignmentThatWeightsDoNotImply(t *testing.T) {
	flag := func(split string) string {
		return "flags:\n  - key: f\n    type: number\n    variants: {a: 1, b: 2, c: 3}\n    default: {split: " + split + "}\n"
	}
	text := flag("{a: 50%, b: 40%, c: 10%}")
	for _, earlier := range []string{"{a: 20%, b: 20%, c: 60%}", "{salt: own, weights: {a: 50%, b: 40%, c: 10%}}"} {
		target := stored(t, flag(earlier), text)
		got, err := rewriteFile("a.yaml", text, target)
		require.NoError(t, err)
		require.Equal(t, target.Flags, stored(t, got).Flags)

		edited := stored(t, got, strings.NewReplacer("50%", "45%", "10%", "15%").Replace(got))
		require.Equal(t, 45000, edited.Flags[0].Default.Split.Weights[0].Weight, "the weights can still be edited alone")
	}
}

func TestFiles_CopiesAnEditedAliasInItsLayout(t *testing.T) {
	const rule = `
        if: [{attribute: plan, operator: in, values: [team]}]
        then: "on"
        disabled: `
	const flag = "\n    type: boolean\n    default: \"off\"\n    rules:\n      - "
	const start = "flags:\n  - key: a" + flag + "&beta\n        id: beta" + rule + "true\n  - key: b" + flag
	const text, want = start + "*beta # shared\n", start + "id: beta # shared" + rule + "false\n"
	got, err := rewriteFile("flags.yaml", text, stored(t, text, want))
	require.NoError(t, err)
	require.Equal(t, want, got)
}

// Files verifies that its result assigns users as the environment does.
func TestFiles_ConvertsBetweenAllFormsOfResult(t *testing.T) {
	const unsorted = `weights: [{variant: b, weight: 10000}, {variant: a, weight: 90000}]`
	var files []string
	for _, result := range []string{
		`a`, `{variant: b}`, `{split: {b: 25%, a: 75%}}`, `{split: {weights: {b: 50%, c: 50%}, salt: x}}`,
		`{split: {` + unsorted + `}}`, `{split: {salt: z, by: team, ` + unsorted + `}}`,
	} {
		const flag = "flags:\n  - key: f\n    type: string\n    variants: {a: a, b: b, c: c}\n    'off': a\n    default: "
		files = append(files, flag+result+"\n", flag+"a\n    rules: [{id: r, then: "+result+"}]\n")
	}
	for _, written := range files {
		for _, earlier := range files { // it leaves its ranges and its salt
			for _, last := range files {
				_, err := rewriteFile("flags.yaml", written, stored(t, written, earlier, last))
				require.NoError(t, err, written+earlier+last)
			}
		}
	}
}
