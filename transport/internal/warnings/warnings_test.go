package warnings

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

func TestFreezeRevisionWarning_ConcernsOnlyConditionalFreezes(t *testing.T) {
	t.Parallel()
	require.Len(t, freezeRevisionWarning(fsm.Freeze{}, true), 1)
	require.Empty(t, freezeRevisionWarning(fsm.Freeze{}, false))
	require.Empty(t, freezeRevisionWarning(fsm.PutFlag{}, true))
}

func TestDescribeKillResult_StatesWhatUsersGet(t *testing.T) {
	t.Parallel()
	for want, results := range map[string][2]model.KillResult{
		"the default in your code":                       {},
		"the default in your code (archived)":            {{Archived: true, Variant: "off"}},
		"off (the default in your code)":                 {{Variant: "off"}},
		"the default in your code with clientVisible":    {{ClientVisible: true}},
		"the default in your code without clientVisible": {{}, {ClientVisible: true}},
	} {
		require.Equal(t, want, describeKillResult(&results[0], &results[1]))
	}
}

func TestManifestWarnings_NameWriteAndWriter(t *testing.T) {
	t.Parallel()
	report := DriftReport{driftNamer: driftNamer{state: &fsm.State{}, env: &fsm.Environment{}}}
	authors, ship := []model.Actor{{ID: "ann"}, {ID: "bob"}}, fsm.TransitionExperiment{Action: model.ExperimentShip}.Verb()
	advance := fsm.AdvanceSchedule{}.Verb()
	for want, write := range map[string]drift.Write{
		`flag pay was changed by ann and bob at 1970-01-01T00:00:00Z ("why")`: {Authors: authors, Reason: "why"},
		"flag pay was deleted by ann":                                         {Authors: authors, Deletes: true},
		"flag pay was reverted by a guard":                                    {Verb: "guard.revert", IsUndo: true},
		"flag pay was changed by the end date of a target":                    {Verb: advance, IsAutomatic: true, EndsTarget: true},
		"flag pay is disabled since a schedule wrote it":                      {Verb: advance, RolloutTarget: model.TargetEnabled, Serve: "disabled"},
		"rule staff of flag pay serves on since an experiment was shipped":    {Verb: ship, RolloutTarget: model.TargetRule + "staff", Serve: "on"},
	} {
		write.Revision = 1
		report.items = []drift.Item{{Node: "flag/pay", Kept: []drift.Write{write}, IsEdited: true}}
		require.Contains(t, report.Warnings(fsm.Content{})[0].GetMessage(), want)
	}
}

func TestUndoWarnings_AreLimited(t *testing.T) {
	t.Parallel()
	risks := slices.Repeat([]fsm.UndoRisk{{Object: model.ObjectFlag, Key: "checkout"}}, 22)
	require.Equal(t, slices.Repeat([]string{risks[0].String()}, 20), undoWarnings(risks[:20]).Strings())
	require.Equal(t, []string{"2 more flags and segments may serve what a kill has turned off"},
		undoWarnings(risks)[20:].Strings())
}

func TestDeferCommands_OffersKillOnlyForImmediateDisable(t *testing.T) {
	for startsLater, command := range map[bool]string{false: "hoist flag kill launch", true: ""} {
		warning := deferCommands(problem.List{departureWarning(drift.Departure{Node: "flag/launch", Disables: true})}, "", startsLater)[0]
		require.Equal(t, command, warning.Command)
	}
}
