package operations_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

// Widening a rule at 60 % above a default at 20 % also moves some users to off, because the two splits have different buckets.
func TestPlannedEdit_RunsIfNothingHasChanged(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ before, after string }{
		"enabled":              {"enable", "enable"},
		"disabled":             {"disable", "enable"},
		"killed":               {"kill", "unkill"},
		"with a disabled rule": {"disable-rule", "enable-rule"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tr := &editTranscript{fixture: newFixture(t), start: time.Now()}
				tr.putFlags(dev, tr.withCountryRule(tr.payAt(20), 60, "NZ"))
				tr.run(c.before)
				flag := tr.storedFlag(dev, "pay")
				flag.Rules[0].If[0].Values = []evaluator.Value{evaluator.String("NZ"), evaluator.String("US")}
				_, err := tr.tryPut(dev, flag, &writeOptions{StartAt: tr.at(1)})
				require.NoError(t, err)
				tr.waitUntil(2)
				tr.run(c.after)
				require.InDelta(t, 60, tr.percentIn("US"), 6)
			})
		})
	}
}

func TestWindow_IsSkippedIfItsRaiseWasOvertaken(t *testing.T) {
	t.Parallel()
	runEditTranscripts(t, map[string]string{
		"overtaken":              "window 20 2 5; set 60; wait 3; serves 60; kill; wait 6; unkill; serves 60",
		"still a raise":          "window 60 2 5; set 20; wait 3; serves 60; wait 6; serves 20",
		"planned as a reduction": "set 40; window 20 2 5; set 60; wait 3; serves 20; wait 6; serves 60",
	})
}
