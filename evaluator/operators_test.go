package evaluator

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator/stringop"
)

func TestOperators_RowsAreComplete(t *testing.T) {
	withoutMatcher := []string{OpExists, OpSegment, OpPrerequisite, OpType, OpAny, OpAll, OpSome}
	names := map[string]string{}
	for _, o := range operators {
		assert.True(t, o.schemaVersion >= FirstSchemaVersion && o.schemaVersion <= NewestSchemaVersion,
			"%s: give it the state version in development, and raise NewestSchemaVersion in schema_version_current.go to it", o.name)
		if !slices.Contains(withoutMatcher, o.name) {
			assert.NotNil(t, o.newMatcher, "%s: set newMatcher, or the operator behaves like exists", o.name)
			assert.NotEmpty(t, o.reads, "%s: set reads, which Explain reports for an unusable attribute", o.name)
			assert.NotEqual(t, noValues, o.values, "%s: set values, or its values are rejected", o.name)
		}
		for _, name := range slices.Concat([]string{o.name}, o.aliases, o.negations) {
			assert.NotContains(t, names, name, "%s: the name already belongs to %s", o.name, names[name])
			names[name] = o.name
		}
	}
}

// An operator that claims a released schema version would be sent to servers, edges and SDKs that cannot read it.
func TestOperators_ReleasedVersionsAreFixed(t *testing.T) {
	const first = "in starts-with ends-with contains matches lt lte gt gte before after semver-eq semver-lt semver-lte semver-gt semver-gte cidr "
	for schemaVersion, want := range map[int]string{
		1: first + "exists segment prerequisite",
		2: first + "exists segment prerequisite",
		3: first + "share exists segment prerequisite modulo type any all some",
	} {
		assert.Equal(t, want, strings.Join(operatorNames(schemaVersion), " "),
			"schema version %d is released: give a new operator the state version in development", schemaVersion)
	}
}

// OpenAPI and the JSON Schemas take their lists from Operators. The manual has a test of its own.
func TestOperators_AreKnownOutsideGo(t *testing.T) {
	for _, location := range []struct{ files, pattern, step string }{
		{"testdata/cases/*.json", `"operator": ?"NAME"`, "add a shared test case, which every SDK runs"},
		{"../web/app/src/shared/sentence.ts", `case "NAME":|\n  "?NAME"?: \{`, "add its wording to the web UI"},
	} {
		text := readFiles(t, location.files)
		for _, name := range Operators() {
			assert.True(t, regexp.MustCompile(strings.ReplaceAll(location.pattern, "NAME", name)).MatchString(text),
				"%s: %s (%s)", name, location.step, location.files)
		}
	}
}

func TestOperators_AreListedByKind(t *testing.T) {
	names := func(has func(operator) bool) (names []string) {
		for _, o := range operators {
			if has(o) {
				names = append(names, o.name)
			}
		}
		return names
	}
	comparesStrings := func(o operator) bool { return o.accepts(optIgnoreCase) }
	assert.Equal(t, names(comparesStrings), stringop.With(stringop.Literal|stringop.Pattern), "add a row in evaluator/stringop")

	for file, has := range map[string]func(operator) bool{
		"flags/context.ts":        func(o operator) bool { return o.values == numberValues },
		"shared/clause-types.ts":  func(o operator) bool { return o.values == stringValues || o.values == patternValues },
		"flags/clause-editor.tsx": comparesStrings,
	} {
		want := `new Set(["` + strings.Join(names(has), `", "`) + `"])`
		assert.True(t, strings.Contains(readFiles(t, "../web/app/src/"+file), want), "web/app/src/%s must have the list %s", file, want)
	}
}

func readFiles(t *testing.T, pattern string) string {
	paths, err := filepath.Glob(pattern)
	require.NoError(t, err)
	require.NotEmpty(t, paths, pattern)
	var all strings.Builder
	for _, path := range paths {
		text, err := os.ReadFile(path)
		require.NoError(t, err)
		all.Write(text)
	}
	return all.String()
}
