package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

const quotaValue = `{"export":{"formats":["csv"],"rows":1},"seats":1}`

func createQuota(t *testing.T) {
	t.Helper()
	mustRun(t, "flag", "create", "quota", "--kind", "config", "--type", "object", "--value", quotaValue)
}

// setQuotaOn returns the command that requests an edit of the config quota for a day of November 2090.
func setQuotaOn(day, options string) []string {
	return strings.Fields("flag set quota --change " + day + " --start-at 2090-11-" + day + "T00:00Z " + options)
}

func TestFlagSet_EditsFields(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	createQuota(t)
	mustRun(t, "flag", "set", "quota", "--field", "export.rows=9", "--field", `acme\.com="a=b"`, "--remove-field", "seats")
	for options, message := range map[string]string{
		"--field export.rows":          "PATH=JSON",
		"--field export.name=csv":      "double quotes",
		"--field exprot.rows=1":        `no object "exprot"`,
		"--field export.rows.max=1":    `no object "export.rows"`,
		"--field export.=1":            "empty",
		"--remove-field seats":         "no such field",
		"--field seats=1 --value {}":   "cannot be combined",
		"--field a=1 --remove-field a": "twice",
	} {
		mustFail(t, failure.ExitUsage, message, strings.Fields("flag set quota "+options)...)
	}
	require.Contains(t, mustRun(t, "eval", "quota"), `{"acme.com":"a=b","export":{"formats":["csv"],"rows":9}}`)

	mustRun(t, strings.Fields(`flag create plan --type object --variant big={"seats":5} --off big --default big`)...)
	mustFail(t, failure.ExitUsage, "begin the path with a variant", "flag", "set", "plan", "--field", "seats=6")
	mustRun(t, "flag", "set", "plan", "--field", "big.seats=6")
	require.Contains(t, mustRun(t, "eval", "plan"), `{"seats":6}`)
}

func TestScheduledRequests_EndSetsBackOnlyTheFieldThatItNames(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		edit, end  string
		isEndFirst bool
	}{
		"number":           {"--field export.rows=9", "--field export.rows=1", false},
		"end opened first": {"--field export.rows=9", "--field export.rows=1", true},
		"list":             {"--field export.formats=[9]", `--field export.formats=["csv"]`, false},
		"new field":        {`--field trial={"days":9}`, "--remove-field trial", false},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			startDevServer(t)
			createQuota(t)
			first, second := setQuotaOn("10", c.edit), setQuotaOn("12", c.end)
			if c.isEndFirst {
				first, second = second, first
			}
			mustRun(t, setQuotaOn("09", "--field seats=5")...)
			mustRun(t, first...)
			mustRun(t, second...)
			const ended = `{"export":{"formats":["csv"],"rows":1},"seats":5}`
			require.NotContains(t, mustRun(t, "eval", "quota", "--at", "2090-11-11"), ended)
			require.Contains(t, mustRun(t, "eval", "quota", "--at", "2090-11-13"), ended)
		})
	}
}

func TestScheduledRequests_UnchangedObjectMustEndExactlyOneEdit(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	createQuota(t)
	unchanged := "--value " + quotaValue
	mustFail(t, failure.ExitFailed, "no open request edits it", setQuotaOn("12", unchanged)...)
	for _, days := range [][2]string{{"10", "12"}, {"14", "16"}} {
		mustRun(t, setQuotaOn(days[0], "--field export.rows=9")...)
		mustRun(t, setQuotaOn(days[1], unchanged)...)
	}
	mustFail(t, failure.ExitFailed, "another author's edit", setQuotaOn("18", unchanged+" --token "+createToken(t, "ann", "editor"))...)
	mustRun(t, setQuotaOn("11", "--field seats=5")...)
	mustFail(t, failure.ExitFailed, "export.rows; seats", setQuotaOn("18", unchanged)...)
	require.Contains(t, mustRun(t, "eval", "quota", "--at", "2090-11-19"), `"rows":1},"seats":5}`)
}
