package experiment

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
)

func TestCheckReadiness_Gaps(t *testing.T) {
	unusable := []gapKind{gapUnusableOutcomes}
	for name, c := range map[string]struct {
		users   int64
		events  [2]int64
		intake  model.OutcomeIntake
		exposed []int64
		want    []gapKind
	}{
		"no errors at all": {users: 100},
		"only the control has errors": {
			users: 100, events: [2]int64{5, 0}, intake: model.OutcomeIntake{Matched: 5, Unmatched: 5},
		},
		"the control has late errors as well": {
			users: 100, events: [2]int64{5, 0}, intake: model.OutcomeIntake{Matched: 5, LateControl: 500},
		},
		"the treatment's errors match too": {
			users: 100, events: [2]int64{5, 5}, intake: model.OutcomeIntake{Matched: 10, Unmatched: 900},
		},
		"the treatment's errors have another ID": {
			users: 100, events: [2]int64{2, 0}, intake: model.OutcomeIntake{Matched: 2, Unmatched: 30}, want: unusable,
		},
		"the treatment's errors are rejected": {
			users: 100, events: [2]int64{2, 0}, intake: model.OutcomeIntake{Matched: 2, Rejected: 30}, want: unusable,
		},
		"the treatment's errors are late": {
			users: 100, events: [2]int64{2, 0}, intake: model.OutcomeIntake{Matched: 2, LateTreatment: 30}, want: unusable,
		},
		"regular users of both variants have late errors": {
			users: 100, events: [2]int64{2, 0}, intake: model.OutcomeIntake{Matched: 2, LateControl: 220, LateTreatment: 237},
		},
		"the treatment has late errors only": {
			users: 100, events: [2]int64{20, 0}, intake: model.OutcomeIntake{Matched: 20, LateControl: 220, LateTreatment: 237},
			want: unusable,
		},
		"all errors are late": {users: 100, intake: model.OutcomeIntake{LateControl: 2}, want: unusable},
		"one of the treatment's errors matches": {
			users: 3000, events: [2]int64{87, 1}, intake: model.OutcomeIntake{Matched: 88, Unmatched: 1070}, want: unusable,
		},
		"the treatment has almost no errors": {
			users: 3000, events: [2]int64{87, 1}, intake: model.OutcomeIntake{Matched: 88, Unmatched: 20},
		},
		"fewer errors, and other users have many": {
			users: 3000, events: [2]int64{87, 20}, intake: model.OutcomeIntake{Matched: 107, Unmatched: 9000},
		},
		"rare errors, and other users have many": {
			users: 3000, events: [2]int64{9, 1}, intake: model.OutcomeIntake{Matched: 10, Unmatched: 9000},
		},
		"too few users": {users: 19, want: []gapKind{gapNoResult}},
		"exposures are lost before any is counted": {exposed: []int64{2000, 1000}, want: []gapKind{gapSampleRatio, gapNoResult}},
		"exposures differ by chance":               {users: 100, exposed: []int64{1030, 970}},
	} {
		t.Run(name, func(t *testing.T) {
			x := &model.Experiment{Intake: &model.Intake{Exposed: c.exposed, Outcomes: []model.OutcomeIntake{c.intake}}}
			x.Arms = []model.ExperimentArm{{Variant: "a", Weight: model.All / 2}, {Variant: "b", Weight: model.All / 2}}
			x.Metrics = []model.MetricOutcomes{
				{Metric: model.OutcomeMetric{Key: "errors", Kind: model.OutcomeRate, Event: "error", Good: model.GoodDown}, Accepted: true,
					Arms: []model.OutcomeCount{{Users: c.users, Events: c.events[0]}, {Users: c.users, Events: c.events[1]}}},
			}
			var got []gapKind
			for _, gap := range checkReadiness(experimentEvidence(x, 0, 1)) {
				got = append(got, gap.kind)
				if gap.kind == gapUnusableOutcomes {
					require.Equal(t, c.intake.Unmatched+c.intake.Rejected > 0, strings.Contains(gap.text, "targetingKey"), gap.text)
				}
			}
			require.Equal(t, c.want, got)
		})
	}
}
