package cli

import (
	"cmp"
	"encoding/csv"
	"encoding/json"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// Follows docs/guides/experiments.md, including common mistakes.
func TestExperiment_Lifecycle(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "button", "--type", "string", "--variant", "red=red", "--variant", "blue=blue",
		"--variant", "green=green", "--default", "red", "--enabled")
	mustFail(t, failure.ExitFailed, `metric "sales" not found; create it first`,
		"experiment", "create", "colour", "--flag", "button", "--split", "red,blue", "--metric", "sales")
	mustRun(t, "metric", "put", "sales", "--event", "purchase", "--margin", "0.5")
	mustRun(t, "metric", "put", "slow", "--event", "answer", "--kind", "quantile", "--threshold", "0.3", "--good", "down")
	require.Equal(t, "sales\nslow\n", mustRun(t, "metric", "list", "-o", "name"))
	mustFail(t, failure.ExitFailed, "the weights add up to 90%",
		"experiment", "create", "colour", "--flag", "button", "--split", "red=70%,blue=20%", "--metric", "sales")
	mustFail(t, failure.ExitFailed, `the flag has no variant "bleu"; it has red, blue, green`,
		"experiment", "create", "colour", "--flag", "button", "--split", "red,bleu", "--metric", "sales")
	mustFail(t, failure.ExitUsage, "--split is missing", "experiment", "create", "colour", "--flag", "button", "--metric", "sales")
	mustRun(t, "experiment", "create", "colour", "--flag", "button", "--split", "red,blue,green",
		"--metric", "sales", "--guardrail", "slow", "--planned-users", "9000")
	require.Contains(t, mustRun(t, "experiment", "get", "colour"), "planned for 9000 users")
	mustFail(t, failure.ExitFailed, "invalid sample size 5", "experiment", "create", "colour", "--flag", "button", "--split", "red,blue",
		"--metric", "sales", "--planned-users", "5")
	require.Contains(t, mustRun(t, "experiment", "get", "colour"), "not started")
	mustFail(t, failure.ExitConflict, "it is DRAFT; possible now: start", "experiment", "keep", "colour")
	plan := writeTempFile(t, "plan.yaml",
		"{kind: RolloutPlan, name: more, flag: button, target: {variant: blue}, steps: [{setWeight: 10}, {hold: 1h}], analysis: none}")
	mustRun(t, "rollout", "start", "-f", plan)
	mustFail(t, failure.ExitConflict, ` controls the default of flag "button"; abort it, or wait until it has ended`,
		"experiment", "start", "colour")
	mustRun(t, "rollout", "abort", strings.TrimSpace(mustRun(t, "rollout", "list", "-o", "name")))
	mustRun(t, "experiment", "start", "colour")
	require.Contains(t, mustRun(t, "experiment", "get", "colour"),
		"no users counted yet: users enter the results 24 hours after their first exposure")
	require.Contains(t, mustRun(t, "experiment", "list", "-o", "wide"), "red 33.334%, blue 33.333%, green 33.333%")
	results, err := csv.NewReader(strings.NewReader(mustRun(t, "experiment", "get", "colour", "-o", "csv"))).ReadAll()
	require.NoError(t, err)
	require.Len(t, results, 7, "a line for each metric and variant below the header")
	mustFail(t, failure.ExitConflict, `experiment "colour" controls the default of flag "button"`, "flag", "delete", "button")
	mustRun(t, "experiment", "pause", "colour")
	mustRun(t, "experiment", "resume", "colour")
	require.Contains(t, mustRun(t, "experiment", "promote", "colour", "blue", "--reason", "sells more"), "shipped `blue`")
	require.Contains(t, mustRun(t, "experiment", "get", "colour", "--watch"), "shipped `blue`", "it ends with the experiment")
	mustFail(t, failure.ExitConflict, `it has ended with the winner "blue"`, "experiment", "ship", "colour", "red")
	mustRun(t, "experiment", "archive", "colour")
	mustRun(t, "experiment", "create", "again", "--flag", "button", "--split", "blue,red", "--metric", "sales")
	mustRun(t, "experiment", "delete", "again")
}

func TestExperimentPlan_ComputesSampleSize_Long(t *testing.T) {
	require.Contains(t, mustRun(t, "experiment", "plan", "--rate", "20", "--change", "50", "--users-per-day", "1000"),
		"\nif created with --planned-users ")
	require.Contains(t, mustRun(t, "experiment", "plan", "--rate", "20", "--days", "2", "--users-per-day", "1000"),
		"2000 in total: enough to detect an increase of")
	var plan struct{ PlannedUsers, PlannedEndUsers float64 }
	require.NoError(t,
		json.Unmarshal([]byte(mustRun(t, "experiment", "plan", "--mean", "10", "--stddev", "20",
			"--change", "10", "--correlation", "0.6", "-o", "json")), &plan))
	require.InEpsilon(t, 1.21*0.64*13_877, plan.PlannedEndUsers, 0.04, "a fixed-horizon test needs 13,877 users")
	require.Greater(t, plan.PlannedUsers, 1.5*plan.PlannedEndUsers)
	mustFail(t, failure.ExitUsage, "--rate is missing", "experiment", "plan", "--change", "10")
	mustFail(t, failure.ExitUsage, "--days with --users-per-day", "experiment", "plan", "--rate", "20", "--days", "2")
	mustFail(t, failure.ExitUsage, "--treatments must be 1 to 9", "experiment", "plan", "--rate", "20",
		"--change", "50", "--treatments", "-1")
	mustFail(t, failure.ExitUsage, "must be between 0 % and 100 %", "experiment", "plan", "--rate", "60", "--change", "100")
}

func TestExperiment_MutuallyExclusiveGroup(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "metric", "put", "sales", "--event", "purchase")
	create := func(key, group string) []string {
		return []string{"experiment", "create", key, "--flag", key, "--split", "old,new", "--metric", "sales", "--group", group}
	}
	for _, key := range []string{"price", "layout"} {
		mustRun(t, "flag", "create", key, "--type", "string", "--variant", "old=1", "--variant", "new=2", "--default", "old", "--enabled")
		mustRun(t, create(key, "checkout=60%")...)
	}
	mustFail(t, failure.ExitUsage,
		`invalid --group "checkout": expected one group and its percentage, such as checkout=30%`, create("price", "checkout")...)
	mustFail(t, failure.ExitFailed, `specify the percentage of the users of group "checkout" that take part`,
		create("price", "checkout=0%")...)
	mustRun(t, "experiment", "start", "price")
	require.Contains(t, mustRun(t, "experiment", "get", "price"), "group checkout: includes 60% of the group's users")
	mustFail(t, failure.ExitConflict,
		`group "checkout" has 40% of its users free, and this experiment needs 60%; price has 60%`, "experiment", "start", "layout")
	mustRun(t, "experiment", "set", "layout", "--group", "checkout=40%")
	mustRun(t, "experiment", "start", "layout")
	count := map[string]int{}
	for i := range 40 {
		for _, key := range []string{"price", "layout"} {
			if strings.Contains(mustRun(t, "eval", key, "-c", "targetingKey=user-"+strconv.Itoa(i), "-o", "json"), `"experiment/`+key+`"`) {
				count[key]++
			}
		}
	}
	require.Equal(t, 40, count["price"]+count["layout"], "all buckets are allocated, and no user is in two experiments")
	require.NotZero(t, count["layout"])
	require.Contains(t, mustRun(t, "eval", "price", "-c", "targetingKey=user-1", "--explain"), `with salt "checkout"`)
}

func TestMetricPut_ValidatesPrometheusMetric(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	put := func(events string, more ...string) []string {
		return append([]string{
			"metric", "put", "errors", "--prometheus", "http://prometheus:9090", "--total", "sum by (v) (all)", "--events", events,
		}, more...)
	}
	const good = `sum by (v) (bad{flag="{{args.flag}}"})`
	queries := []string{
		"bad", "sum(bad)", "sum by (v) (rate(bad[1m]))", "sum by (v, pod) (bad)", "sum by (v) ()", `sum by (v) (a{b="c"} + d{e="f"})`,
	}
	for _, query := range queries {
		mustFail(t, failure.ExitFailed, "write a counter by variant, without rate or increase", put(query)...)
	}
	mustFail(t, failure.ExitFailed, "the only arguments are", put(`sum by (v) (bad{v="{{args.cohort}}"})`)...)
	mustFail(t, failure.ExitFailed, "counters give a rate only", put(good, "--kind", "mean")...)
	mustFail(t, failure.ExitFailed, "a window does not apply", put(good, "--window", "1h")...)
	mustFail(t, failure.ExitFailed, "remove one of them", put(good, "--event", "error")...)
	mustFail(t, failure.ExitUsage, "must be used together", "metric", "put", "errors", "--events", "error")
	mustFail(t, failure.ExitUsage, "--event is missing", "metric", "put", "errors")
	mustRun(t, put(good)...)
	require.Contains(t, mustRun(t, "metric", "list"), good)
	mustRun(t, "flag", "create", "button", "--type", "string", "--variant", "red=red",
		"--variant", "blue=blue", "--default", "red", "--enabled")
	mustFail(t, failure.ExitFailed, `metric "errors" comes from Prometheus`, "rollout", "start", "-f", writeTempFile(
		t,
		"plan.yaml",
		"{name: p, flag: button, target: {variant: blue}, steps: [{setWeight: 10}, {analysis: {metrics: [{name: e, outcomes: {metric: errors}}]}}]}",
	))
}

func TestExperiment_ExplainsWhyNoUserCanEnter(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "metric", "put", "sales", "--event", "purchase")
	mustRun(t, "flag", "create", "payments", "--default", "off", "--enabled")
	mustRun(t, "flag", "create", "gate", "--enabled")
	mustRun(t, "segment", "create", "empty", "-f", writeTempFile(t, "segment.yaml", "{key: empty}"))
	for key, c := range map[string]struct{ fields, controls, later, cause string }{
		"unmet":    {fields: `prerequisites: [{flag: payments, variants: ["on"]}]`, cause: "its prerequisite payments"},
		"shadowed": {fields: "rules: [{id: all, if: [], then: {variant: red}}]", cause: `rule "all"`},
		"empty": {
			fields:   "rules: [{id: beta, if: [{operator: segment, values: [empty]}], then: {variant: red}}]",
			controls: "rule:beta", cause: `rule "beta"`,
		},
		"disabled": {later: "flag disable disabled", cause: "the flag is disabled"},
		"killed": {
			fields: `prerequisites: [{flag: gate, variants: ["on"]}]`, later: "flag kill gate", cause: "its prerequisite gate is killed",
		},
	} {
		mustRun(t, "flag", "create", "-f", writeTempFile(t, "flag.yaml",
			"{key: "+key+
				", type: string, enabled: true, variants: [{key: red, value: r}, {key: blue, value: b}], off: red, default: {variant: red}, "+
				c.fields+"}"))
		mustRun(t, "experiment", "create", key, "--flag", key, "--split", "red,blue",
			"--metric", "sales", "--controls", cmp.Or(c.controls, "default"))
		warning := "no users can enter the experiment: " + c.cause
		if c.later == "" {
			requireOutput(t, warning, "experiment", "start", key)
		} else {
			require.NotContains(t, runHoist(t, "experiment", "start", key).Stderr, "no users")
			mustRun(t, strings.Fields(c.later)...)
		}
		requireOutput(t, warning, "experiment", "get", key)
		requireOutput(t, warning, "experiment", "list", key)
	}
}

func TestExperiment_FlagEditsAndRestoresWarnAboutExperiment(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustRun(t, "flag", "create", "price", "--type", "string", "--variant", "old=10", "--variant", "new=12",
		"--variant", "spare=0", "--variant", "none=1", "--default", "old", "--off", "none", "--enabled")
	mustFail(t, failure.ExitUsage, "invalid grace period", "metric", "put", "sales", "--event", "purchase", "--grace", "0s")
	mustFail(t, failure.ExitFailed, "invalid grace period", "metric", "put", "sales", "--event", "purchase", "--grace", "800h")
	mustRun(t, "metric", "put", "sales", "--event", "purchase", "--grace", "6h")
	mustRun(t, "experiment", "create", "dearer", "--flag", "price", "--split", "old,new", "--metric", "sales")
	mustRun(t, "experiment", "start", "dearer")
	requireOutput(t, "30 hours after", "experiment", "get", "dearer")
	mustFail(t, failure.ExitConflict, `experiment "dearer" compares variant "new"`, "flag", "set", "price", "--variant", "new=8")
	notes := mustRun(t, "flag", "set", "price", "--description", "list price", "-o", "json")
	require.Contains(t, notes, `spare\" is never served`)
	require.NotContains(t, notes, `new\" is never served`)
	requireOutput(t, "experiment/dearer gets no users while the flag is disabled",
		"flag", "schedule", "create", "price", "--disable", "--at", "2190-01-01T00:00:00Z")

	mustRun(t, "flag", "set", "price",
		"-f", writeTempFile(t, "flag.yaml", `{key: price, type: string, enabled: true, off: old, default: {variant: old},
		variants: [{key: old, value: "10"}, {key: new, value: "12"}], rules: [{id: nl, if: [{attribute: country, operator: in, values: [NL]}], then: {variant: old}}]}`))
	requireOutput(t, "the audience was edited during the experiment (edits: 1; latest: flag/price at 20", "experiment", "get", "dearer")

	backup := filepath.Join(t.TempDir(), "backup.bin")
	mustRun(t, "cluster", "backup", backup)
	mustFail(t, failure.ExitFailed, "returning users count twice in:\n  experiment dearer in default/dev", "cluster", "restore", backup)
}
