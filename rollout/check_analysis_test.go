package rollout_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/rollout"
)

func TestWarnings_AnalysisStepThatCannotSucceed(t *testing.T) {
	metric := func(name, limits string) string {
		return fmt.Sprintf(`{name: %s, scope: global, %s successCondition: "result < 1", web: {url: "http://h"}}`, name, limits)
	}
	endless := metric("endless", "interval: 1m,")
	step := func(metrics ...string) string {
		return "steps: [{setWeight: 50}, {analysis: {metrics: [" + strings.Join(metrics, ", ") + "]}}]\n"
	}
	const dryRun = "analysis: {dryRun: [endless]}"
	for plan, warns := range map[string]bool{
		step(endless):                                                       true,
		step(endless) + dryRun:                                              true,
		step(endless, metric("once", "")):                                   true,
		step(endless, metric("once", "")) + dryRun:                          false,
		step(metric("counted", "interval: 1m, count: 3,")):                  false,
		step(metric("streak", "interval: 1m, consecutiveSuccessLimit: 3,")): false,
		"strategy: blueGreen\nblueGreen: {preview: {segments: [qa]}, preAnalysis: {metrics: [" + endless + "]}}":  true,
		"strategy: blueGreen\nblueGreen: {preview: {segments: [qa]}, postAnalysis: {metrics: [" + endless + "]}}": true,
	} {
		p, err := rollout.ParsePlan([]byte(planHeaderForFlagF + plan))
		require.NoError(t, err, plan)
		require.Equal(t, warns, strings.Contains(fmt.Sprint(rollout.Warnings(p)), "metric endless has an interval but no count"), plan)
		require.Equal(t, warns, len(rollout.Warnings(p)) > 0, plan)
	}
}
