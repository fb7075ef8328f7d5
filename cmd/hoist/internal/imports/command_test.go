package imports_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	. "github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/program"
)

func TestMain(m *testing.M) { Main(m, program.Run) }

const flagdExampleFile, recordedResultsFile = "../../../../examples/import/flagd.json", "../../../../examples/import/answers.jsonl"

func flagdImportArgs(args ...string) []string {
	return append([]string{"import", "--from", "flagd"}, args...)
}

// writeEditedExample returns a copy of the example with one replacement.
func writeEditedExample(t *testing.T, old, new string) string {
	data, err := os.ReadFile(flagdExampleFile)
	require.NoError(t, err)
	return WriteTempFile(t, "flags.json", strings.ReplaceAll(string(data), old, new))
}

func TestImport_ScopedEditor(t *testing.T) {
	StartDevServer(t)
	MustRun(t, "flag", "create", "theirs", "--owner", "ads")
	UseToken(t, strings.TrimSpace(MustRun(t, "token", "create", "--kind", "admin", "--role", "editor", "--scope", "owner:search")))
	MustFail(t, failure.ExitDenied, "outside your scope", flagdImportArgs(flagdExampleFile)...)
	MustRun(t, flagdImportArgs(flagdExampleFile, "--owner", "search")...)
	again := Run(t, flagdImportArgs(flagdExampleFile, "--prune")...)
	require.Contains(t, again.Stdout, ": no change", "the owners are kept")
	MustRun(t, "flag", "get", "theirs")
}

func TestImport_FullMigration(t *testing.T) {
	StartDevServer(t)
	require.Contains(t, MustRun(t, flagdImportArgs(flagdExampleFile, "--dry-run")...), "2 exact, 0 different, 0 left out")
	require.Contains(t, MustRun(t, flagdImportArgs(flagdExampleFile, "--compare", recordedResultsFile)...),
		"8 results compared, 0 disagree")
	require.Contains(t, Run(t, flagdImportArgs("--compare", recordedResultsFile)...).Stdout, "FLAG_NOT_FOUND", "nothing is written yet")

	MustRun(t, flagdImportArgs(flagdExampleFile)...)
	MustRun(t, flagdImportArgs("--compare", recordedResultsFile)...)
	require.Contains(t, MustRun(t, flagdImportArgs(flagdExampleFile)...), ": no change")
	require.Contains(t, MustRun(t, "eval", "express-shipping", "-c", "version=v3", "--explain"),
		`version semver-gte ["2.1.0"] (as tagged-version, scalar): match`)

	require.Contains(t, MustRun(t, flagdImportArgs(writeEditedExample(t, "2.1.0", "1.0.0"))...), "updated flag express-shipping")
	got := Run(t, flagdImportArgs("--compare", recordedResultsFile)...)
	require.Equal(t, failure.ExitDifferent, got.Code)
	require.Contains(t, got.Stdout, "line 7: express-shipping was false (off) and is true (on): rule rule-1")

	MustRun(t, "flag", "set", "search-ranking", "--split", "learned=50%,classic=50%")
	explained := func() string { return MustRun(t, "eval", "search-ranking", "-c", "targetingKey=k", "--explain") }
	require.Contains(t, explained(), `(salt "search-ranking{key}", hash flagd-v2)`, "an edit keeps the profile")
	require.Contains(t, Run(t, flagdImportArgs(flagdExampleFile)...).Stderr, "drift is kept in 1 item: flag search-ranking")
	MustRun(t, append(flagdImportArgs(flagdExampleFile), "--force")...)
	MustRun(t, "flag", "set", "search-ranking", "--description", "edited in hoist")

	require.Contains(t, MustRun(t, "import", "--rehash", "search-ranking", "--dry-run"), "37.5 %")
	require.Contains(t, explained(), "hash flagd-v2")
	MustRun(t, "import", "--rehash", "search-ranking")
	require.NotContains(t, explained(), "hash flagd-v2")
	require.Contains(t, MustRun(t, flagdImportArgs(flagdExampleFile)...), ": no change", "an import does not undo it")
	require.Contains(t, MustRun(t, "flag", "get", "search-ranking", "-o", "json"), "edited in hoist")

	MustRun(t, "flag", "kill", "express-shipping")
	require.Contains(t, Run(t, flagdImportArgs(writeEditedExample(t, "search-ranking", "other"))...).Stderr,
		"flag search-ranking came from flagd and is not in this import")
	require.Contains(t, MustRun(t, "eval", "express-shipping", "-c", "version=v3"), "DISABLED", "the kill stays")
}

func TestImport_LosesNothingWithoutExplicitOption(t *testing.T) {
	StartDevServer(t)
	partly := writeEditedExample(t, "sem_ver", "substr")
	require.Contains(t, MustFail(t, failure.ExitFailed, "nothing was written", flagdImportArgs(partly)...).Stdout, "operator substr")
	MustFail(t, failure.ExitFailed, "nothing was written", flagdImportArgs(partly, "--skip-invalid", "--prune")...)
	require.NotContains(t, MustRun(t, "flag", "list"), "search-ranking")
	require.True(t, json.Valid([]byte(MustRun(t, flagdImportArgs(partly, "--skip-invalid", "-o", "json")...))))

	other := WriteTempFile(t, "flags.toml", "\ufeff[search-ranking]\r\nvariations = {a = 'x'}\r\ndefaultRule = {variation = 'a'}\r\n")
	MustFail(t, failure.ExitConflict, "not imported from goff: flag search-ranking", "import", "--from", "goff", other)
	MustRun(t, "import", "--from", "goff", other, "--force")
	MustFail(t, failure.ExitNotFound, `"nope"`, "import", "--rehash", "nope")
	MustFail(t, failure.ExitFailed, "try: --from flagd", "import", "--from", "unleash", flagdExampleFile)
	MustFail(t, failure.ExitUsage, "launchdarkly", "import", flagdExampleFile)
	MustFail(t, failure.ExitUsage, "--prune", flagdImportArgs("--compare", recordedResultsFile, "--prune")...)
	MustFail(t, failure.ExitFailed, "c:2: expected a JSON object", flagdImportArgs("--compare", WriteTempFile(t, "c", "\n{"))...)
	MustFail(t, failure.ExitFailed, "old result is missing", flagdImportArgs("--compare", WriteTempFile(t, "c", "{}"))...)
	MustFail(t, failure.ExitFailed, "nothing to compare", flagdImportArgs("--compare", WriteTempFile(t, "c", ""))...)
}

func TestImport_ServerAcceptsEveryImportersOutput(t *testing.T) {
	StartDevServer(t)
	for system, file := range map[string]string{"launchdarkly": "", "unleash": "", "flagd": "-v2", "growthbook": "-v1", "flagsmith": ""} {
		data, err := os.ReadFile("../../../../internal/importer/testdata/recorded/" + system + file + ".jsonl")
		require.NoError(t, err)
		var head struct{ Document json.RawMessage }
		require.NoError(t, json.NewDecoder(bytes.NewReader(data)).Decode(&head))
		MustRun(t, "tenant", "create", system)
		args := []string{"import", "--from", system, WriteTempFile(t, "flags", string(head.Document)), "--tenant", system}
		MustRun(t, args...)
		require.Contains(t, MustRun(t, args...), ": no change")
	}
}

func TestImport_QueriesSourceSystemOverHTTP(t *testing.T) {
	address := StartDevServer(t)
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the token went to another server") }))
	defer other.Close()
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.Header.Get("Authorization") != "key":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/moved":
			http.Redirect(w, r, "/flags", http.StatusFound)
		case r.URL.Path == "/elsewhere":
			http.Redirect(w, r, other.URL, http.StatusFound)
		default:
			http.ServeFile(w, r, flagdExampleFile)
		}
	}))
	defer old.Close()
	require.NotContains(t, MustFail(t, failure.ExitFailed, "HOIST_IMPORT_TOKEN", flagdImportArgs(old.URL+"/secret")...).Stderr, "secret")
	Setenv(t, "HOIST_IMPORT_TOKEN", "key")
	MustFail(t, failure.ExitFailed, "302", flagdImportArgs(old.URL+"/elsewhere")...)
	MustRun(t, flagdImportArgs(old.URL+"/moved", "--prune")...)

	// This server supports OFREP too, so it acts as the old system.
	Setenv(t, "HOIST_IMPORT_TOKEN", "Bearer "+strings.TrimSpace(MustRun(t, "token", "create", "--kind", "server")))
	contexts := WriteTempFile(t, "contexts", `{"targetingKey": "k", "version": "2.0.0"}`)
	got := Run(t, flagdImportArgs(writeEditedExample(t, "2.1.0", "1.0.0"), "--compare", contexts, "--ofrep", address)...)
	require.Contains(t, got.Stdout, "2 results compared, 1 disagree", got.Stderr)
}

func TestImport_ReportsSyntaxErrorsInTheFilesFormat(t *testing.T) {
	IsolateConfig(t)
	for text, message := range map[string]string{
		"{\n\"flags\": {\n\"a\": {} \"b\": {}}}": "line 3: this is not JSON: invalid character",
		"{\n\t\"flags\": {":                      "line 2: this is not JSON: the file is truncated",
		"[{\"key\": 1]":                          "line 1: this is not JSON",
		"flags: [a":                              "this is not YAML",
		"{flags: [a":                             "this is not YAML",
	} {
		MustFail(t, failure.ExitFailed, message, flagdImportArgs(WriteTempFile(t, "export", text), "--dry-run")...)
	}
}

func TestImport_ReadsAllFlagsmithPages(t *testing.T) {
	IsolateConfig(t)
	other := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { t.Error("the token went to another server") }))
	defer other.Close()
	next := map[string]string{"ann": "/document?page_id=bob", "bob": "/document?page_id=eve", "loop": "?page_id=loop", "away": other.URL}
	old := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		page := r.URL.Query().Get("page_id")
		if next[page] != "" {
			w.Header().Set("Link", `</first>; rel="first", <`+next[page]+`>; rel="next"`)
		}
		fmt.Fprintf(w, `{"feature_states": [{"feature": {"name": "f"}}],
			"identity_overrides": [{"identifier": %q, "identity_features": [{"feature": {"name": "f"}, "enabled": true}]}]}`, page)
	}))
	defer old.Close()
	lines := WriteTempFile(t, "lines", `{"flag": "f", "context": {"identifier": "ann"}, "value": true}
		{"flag": "f", "context": {"identifier": "eve"}, "value": true}`)
	from := func(page string) []string {
		return []string{"import", "--from", "flagsmith", old.URL + "/document?page_id=" + page, "--compare", lines}
	}
	MustRun(t, from("ann")...)
	MustFail(t, failure.ExitFailed, "next page", from("loop")...)
	MustFail(t, failure.ExitFailed, "next page", from("away")...)
}

func TestImport_DistinguishesWrongFileFromWrongSystem(t *testing.T) {
	IsolateConfig(t)
	for _, system := range []string{"goff", "launchdarkly", "flagsmith"} {
		MustFail(t, failure.ExitFailed, "try: --from flagd", "import", "--from", system, flagdExampleFile)
	}
	MustFail(t, failure.ExitFailed, "/api/client/features",
		"import", "--from", "unleash", WriteTempFile(t, "f", `{"toggles": [{"name": "f"}]}`))
	MustFail(t, failure.ExitFailed, "/api/v1/environment-document/",
		"import", "--from", "flagsmith", WriteTempFile(t, "f", `[{"name": "f"}]`))
	MustFail(t, failure.ExitFailed, "/api/features/",
		"import", "--from", "growthbook", WriteTempFile(t, "f", `{"features": [{"id": "f"}]}`))
}

func TestImport_PrintsSharedNotesOnce(t *testing.T) {
	StartDevServer(t)
	got := Run(t, "import", "--from", "launchdarkly", WriteTempFile(t, "f", `flags:
  a: &flag {variations: [true], fallthrough: {variation: 0}, clientSideAvailability: {usingMobileKey: true}}
  b: *flag`))
	require.Contains(t, got.Stdout, "2 exact")
	require.Equal(t, 1, strings.Count(got.Stderr, "clientVisible"))
	got = Run(t,
		"import", "--from", "growthbook", WriteTempFile(t, "f", `{features: {f: {defaultValue: 1}}, experiments: [{key: banner}]}`))
	require.Contains(t, got.Stderr, "Visual and redirect experiments")
}

// OpenFeature providers report a variant even if the system has no variant names: LaunchDarkly's reports the index.
func TestCompare_ChecksVariantsOnlyIfNamesWereImported(t *testing.T) {
	IsolateConfig(t)
	compare := func(system, document, line string) []string {
		return []string{"import", "--from", system, WriteTempFile(t, "flags", document), "--compare", WriteTempFile(t, "lines", line)}
	}
	MustRun(t, compare("launchdarkly", `flags: {f: {on: true, variations: [red], fallthrough: {variation: 0}}}`,
		`{"flag": "f", "context": {"key": "k"}, "value": "red", "variant": "0"}`)...)
	MustRun(t,
		compare("goff", `f: {variations: {a: false, b: false}, defaultRule: {variation: b}, targeting: [{query: x pr, variation: a}]}`,
			`{"flag": "f", "context": {}, "value": false, "variant": "b"}`)...)
	require.Equal(t, failure.ExitDifferent, Run(t, compare("goff", `f: {variations: {a: 1, b: 1}, defaultRule: {variation: a}}`,
		`{"flag": "f", "context": {}, "value": 1, "variant": "b"}`)...).Code)
}

func TestCompare_AcceptsResultsAsServicesLogThem(t *testing.T) {
	IsolateConfig(t)
	document := WriteTempFile(t, "flags", `features: [{name: new cart, enabled: true, variants: [{name: blue, weight: 1}]}]`)
	require.Contains(t,
		MustRun(t, "import", "--from", "unleash", document, "--compare", WriteTempFile(t, "lines", `{"flag": "new cart", "value": true}
		{"flag": "new cart", "context": null, "value": true}
		{"flag": "new cart.variant", "context": {}, "value": "blue"}`)), "3 results compared, 0 disagree")
}

func TestCompare_AcceptsArraysAndIndentedJSON(t *testing.T) {
	IsolateConfig(t)
	const right, wrong = `{"flag": "express-shipping", "context": {}, "value": false}`,
		"{\"flag\": \"express-shipping\",\n\"value\": true\n}"
	for _, text := range []string{"[\n" + right + ",\n" + wrong + ",\n" + right + "\n]\n", "\n" + right + "\n" + wrong + right} {
		got := Run(t, flagdImportArgs(flagdExampleFile, "--compare", WriteTempFile(t, "answers", text))...)
		require.Contains(t, got.Stdout, "line 3: express-shipping was true", got.Stderr)
		require.Contains(t, got.Stdout, "3 results compared, 1 disagree")
	}
	MustFail(t, failure.ExitFailed, "c:2: expected a JSON object",
		flagdImportArgs(flagdExampleFile, "--compare", WriteTempFile(t, "c", right+"\n{\"flag\": \n"+right+"\n"+right))...)
}

// production is protected by default, which the migration guides must account for.
func TestImport_GuideOfEachSystemWorksAsWritten(t *testing.T) {
	StartDevServer(t)
	for system, document := range map[string]string{
		"launchdarkly": `flagValues: {f: 1}`,
		"unleash":      `features: [{name: f}]`,
		"flagd":        `flags: {f: {state: ENABLED, variants: {a: 1}}}`,
		"growthbook":   `features: {f: {defaultValue: 1}}`,
		"flagsmith":    `feature_states: [{feature: {name: f}}]`,
		"goff":         `f: {variations: {a: 1}, defaultRule: {variation: a}}`,
	} {
		page, err := os.ReadFile("../../../../docs/guides/import-systems.md")
		require.NoError(t, err)
		commands := regexp.MustCompile(`(?m)^hoist import --from `+system+` [^-]\S+ (.*)`).FindAllStringSubmatch(string(page), -1)
		require.NotEmpty(t, commands, system)
		for _, c := range commands {
			options := regexp.MustCompile(`"[^"]*"|\S+`).FindAllString(c[1], -1)
			MustRun(t, append([]string{"import", "--from", system, WriteTempFile(t, "flags", document)}, options...)...)
		}
	}
	MustFail(t, failure.ExitUsage, "hoist apply DIR --format cloudbees", "import", "--from", "cloudbees", ".")
}

// On a type mismatch, both the old SDK and hoist's return the default in the code.
func TestCompare_TypeMismatchIsNoDisagreement(t *testing.T) {
	IsolateConfig(t)
	got := Run(t, flagdImportArgs(flagdExampleFile,
		"--compare", WriteTempFile(t, "answers", `{"flag": "express-shipping", "value": "none", "default": "none"}
		{"flag": "express-shipping", "value": false, "default": "none"}
		{"flag": "express-shipping", "value": "some", "default": "none"}
		{"flag": "express-shipping", "value": true, "default": true}`))...)
	require.Regexp(t, `^line 3: .*\nline 4: .*\n4 results compared, 2 disagree`, got.Stdout)
}

func TestImport_KeepsSchema(t *testing.T) {
	StartDevServer(t)
	source := func(value string) string {
		return WriteTempFile(t, "flags.json", `{"flags":{"pool":{"state":"ENABLED","defaultVariant":"a","variants":{"a":`+value+`}}}}`)
	}
	MustRun(t, flagdImportArgs(source("5"))...)
	MustRun(t, "flag", "set", "pool", "--schema", `{"maximum":10}`)
	require.Contains(t, MustRun(t, flagdImportArgs(source("5"))...), "0 changes")
	MustRun(t, flagdImportArgs(source("6"))...)
	MustFail(t, failure.ExitFailed, "must be at most 10, got 11", flagdImportArgs(source("11"))...)
}
