package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestExperimentCreate_AnalysisOptions(t *testing.T) {
	startDevServer(t)
	mustRun(t, "flag", "create", "button", "--type", "string", "--variant", "red=red",
		"--variant", "blue=blue", "--default", "red", "--enabled")
	put := func(more ...string) []string {
		return append([]string{"metric", "put", "basket", "--event", "purchase"}, more...)
	}
	mustFail(t, failure.ExitUsage, "with --denominator EVENT", put("--kind", "ratio")...)
	mustFail(t, failure.ExitFailed, "a rate has no outliers", put("--cap", "5")...)
	mustFail(t, failure.ExitFailed, "invalid cap -5", put("--kind", "mean", "--cap", "-5")...)
	mustFail(t, failure.ExitUsage, "invalid --cap 0", put("--kind", "mean", "--cap", "0")...)
	mustFail(t, failure.ExitFailed, "expected a finite number", put("--kind", "mean", "--cap", "NaN")...)
	mustFail(t, failure.ExitFailed, "a ratio metric needs kind mean", put("--denominator", "visit")...)
	mustFail(t, failure.ExitFailed, "is always 1", put("--kind", "count", "--denominator", "purchase")...)
	mustRun(t, put("--kind", "mean", "--denominator", "purchase", "--cap", "500")...)
	require.Regexp(t, `purchase per purchase .* 500`, mustRun(t, "metric", "list"))

	create := func(more ...string) []string {
		return append([]string{"experiment", "create", "colour", "--flag", "button", "--split", "red,blue", "--metric", "basket"}, more...)
	}
	mustFail(t, failure.ExitUsage, "--planned-end needs --planned-users", create("--planned-end")...)
	mustFail(t, failure.ExitFailed, "expected at most 3", create("--breakdown", "a,b,c,d")...)
	mustFail(t, failure.ExitFailed, "named twice", create("--breakdown", "a", "--breakdown", "a")...)
	mustFail(t, failure.ExitFailed, "it identifies users", create("--split-by", "account", "--breakdown", "account")...)
	mustFail(t, failure.ExitFailed, "top-level context attribute", create("--covariate", "/user/spend")...)
	mustRun(t, create()...)
	mustFail(t, failure.ExitFailed, "has no breakdown", "experiment", "get", "colour", "--breakdown")
	set := func(more ...string) []string { return append([]string{"experiment", "set", "colour"}, more...) }
	mustRun(t, set("--planned-users", "9000", "--planned-end", "--covariate", "spend", "--breakdown", "country,plan")...)
	require.Contains(t, mustRun(t, "experiment", "get", "colour"),
		"planned end at 9000 users\ncovariate: spend\nbreakdown by: country, plan\n")

	mustFail(t, failure.ExitFailed, "--min-duration", set("--min-duration", "7")...)
	mustFail(t, failure.ExitFailed, "expected 1s to 365d", set("--min-duration", "400d")...)
	mustRun(t, set("--min-duration", "7d")...)
	mustRun(t, "experiment", "start", "colour")
	require.Contains(t, mustRun(t, "experiment", "get", "colour"),
		"blue is not safe to ship: the results do not cover the minimum duration of 7 days (about 8 days left)")
	require.Regexp(t, `"safeToShip": +false`, mustRun(t, "experiment", "get", "colour", "-o", "json"))
}
