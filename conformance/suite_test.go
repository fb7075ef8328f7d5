package conformance

import (
	"context"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/cucumber/godog"
	"github.com/open-feature/go-sdk-contrib/providers/ofrep"
	"github.com/open-feature/go-sdk/openfeature"
	"github.com/stretchr/testify/require"
)

// exclusion names scenarios that test only the client library. A scenario is excluded if it carries all of the tags.
type exclusion struct {
	scenario string
	tags     []string
	why      string
}

func exclusions() []exclusion {
	return []exclusion{
		{"Provider not ready error", []string{"@provider-status", "@spec-2.2.7"}, "the state of a provider is the client's"},
		{"Provider in fatal state error", []string{"@provider-status-fatal"}, "the state of a provider is the client's"},
		{"Provider status accessibility", []string{"@provider-status", "@spec-1.7.1"}, "the state of a provider is the client's"},
		{"Type mismatch error", []string{"@error-handling-types", "@objects"},
			"the Go SDK takes any value for an object; the server sends the value it has"},
		{"CACHED reason", []string{"@reason-codes-cached"}, "the Go OFREP provider does not cache"},
		{"Evaluation options with hooks", []string{"@hooks"}, "hooks run in the client"},
		{"Evaluation context immutability", []string{"@immutability"}, "contexts are values of the client"},
		{"Asynchronous flag evaluation", []string{"@async"}, "the Go SDK has no asynchronous calls"},
	}
}

func TestOpenFeatureSuite_V1OverOFREP(t *testing.T) {
	runFeature(t, "evaluation.feature", newOFREPClient, (*scenarioState).registerV1Steps)
}

func TestOpenFeatureSuite_V2OverOFREP(t *testing.T) {
	runFeature(t, "evaluation_v2.feature", newOFREPClient, (*scenarioState).registerV2Steps)
}

func TestOpenFeatureSuite_V1InProcess(t *testing.T) {
	runFeature(t, "evaluation.feature", newInProcessClient, (*scenarioState).registerV1Steps)
}

func TestOpenFeatureSuite_V2InProcess(t *testing.T) {
	runFeature(t, "evaluation_v2.feature", newInProcessClient, (*scenarioState).registerV2Steps)
}

// runFeature runs one file and accounts for each of its scenarios.
func runFeature(
	t *testing.T, file string, open func(*testing.T, server, string) *openfeature.Client,
	steps func(*scenarioState, *godog.ScenarioContext),
) {
	path := suiteFilePath(t, file)
	manifest, flags := importSuite(t, suiteFilePath(t, "test-flags.json"))
	running := startDevServer(t, manifest)
	client := open(t, running, t.Name())

	ran := 0
	godogSuite := godog.TestSuite{
		Name: file,
		ScenarioInitializer: func(s *godog.ScenarioContext) {
			ran++
			steps(&scenarioState{client: client}, s)
		},
		Options: &godog.Options{
			Format: "pretty", NoColors: true, Output: &failureLogWriter{t: t}, Strict: true, TestingT: t, Paths: []string{path},
		},
	}
	total, skipped := countScenarios(t, godogSuite)
	godogSuite.Options.Tags = exclusionTagFilter()
	require.Zero(t, godogSuite.Run(), "scenarios failed")

	want := readSuiteCounts(t)
	require.Equal(t, want.Flags, flags, "flags imported")
	require.Equal(t, want.Files[file], total, "scenarios in the file")
	require.Equal(t, want.Files[file], ran+skipped, "scenarios run and excluded")
	t.Logf("%s: %d scenarios ran, %d excluded by name", file, ran, skipped)
}

// countScenarios counts the scenarios of the file and those that the filter leaves out. A filter that catches a scenario of
// another name fails the test.
func countScenarios(t *testing.T, s godog.TestSuite) (total, skipped int) {
	t.Helper()
	features, err := s.RetrieveFeatures()
	require.NoError(t, err)
	for _, feature := range features {
		for _, pickle := range feature.Pickles {
			total++
			var tags []string
			for _, tag := range pickle.Tags {
				tags = append(tags, tag.Name)
			}
			out := false
			for _, e := range exclusions() {
				if e.matchesTags(tags) {
					require.True(t, out || isExcludedByName(pickle.Name, tags),
						"%q would be left out by %v without a reason", pickle.Name, e.tags)
					out = true
				}
			}
			if out {
				skipped++
			}
		}
	}
	return total, skipped
}

func (e exclusion) matchesTags(tags []string) bool {
	for _, tag := range e.tags {
		if !slices.Contains(tags, tag) {
			return false
		}
	}
	return true
}

// isExcludedByName reports whether an exclusion with this scenario's name matches it.
func isExcludedByName(scenario string, tags []string) bool {
	return slices.ContainsFunc(exclusions(), func(e exclusion) bool { return e.scenario == scenario && e.matchesTags(tags) })
}

// exclusionTagFilter returns the exclusions in godog's syntax, where commas separate alternatives whose terms && joins. A scenario runs if
// it lacks one tag of every exclusion, so each choice of such tags is an alternative.
func exclusionTagFilter() string {
	alternatives := []string{""}
	for _, e := range exclusions() {
		var longer []string
		for _, alternative := range alternatives {
			for _, tag := range e.tags {
				longer = append(longer, strings.TrimPrefix(alternative+"&&~"+tag, "&&"))
			}
		}
		alternatives = longer
	}
	return strings.Join(alternatives, ",")
}

// newOFREPClient sets the stock provider under a name of its own, so that tests do not share one.
func newOFREPClient(t *testing.T, s server, domain string) *openfeature.Client {
	t.Helper()
	require.NoError(t, openfeature.SetNamedProviderWithContextAndWait(context.Background(), domain,
		ofrep.NewProvider(s.url, ofrep.WithBearerToken(s.serverToken))))
	return openfeature.NewClient(domain)
}

type suiteCounts struct {
	Files map[string]int `json:"files"`
	Flags int            `json:"flags"`
}

func readSuiteCounts(t *testing.T) suiteCounts {
	t.Helper()
	data, err := os.ReadFile(suiteFilePath(t, "counts.json"))
	require.NoError(t, err)
	var c suiteCounts
	require.NoError(t, json.Unmarshal(data, &c))
	return c
}

// failureLogWriter keeps the report of hundreds of passing steps out of the output.
type failureLogWriter struct {
	t    *testing.T
	text strings.Builder
}

func (w *failureLogWriter) Write(p []byte) (int, error) { return w.text.Write(p) }

func (w *failureLogWriter) Close() error {
	if w.t.Failed() {
		w.t.Log(w.text.String())
	}
	return nil
}
