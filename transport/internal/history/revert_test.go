package history

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestRevert_KeepsOverrides(t *testing.T) {
	var f *fixture
	remove := fsm.DeleteFlag{Scope: devScope, Key: "f"}
	config := fsm.PutFlag{
		Scope: devScope,
		Flag:  &evaluator.Flag{Key: "f", Kind: evaluator.KindConfig, Type: evaluator.TypeString, Value: new(evaluator.String("v"))},
	}
	for name, c := range map[string]struct {
		version int
		later   func() []fsm.Command // after the flag f was created serving a
		serves  map[string]string    // variants after the revert
		notes   []string
	}{
		"killed and edited": {later: func() []fsm.Command { return []fsm.Command{f.putFlagServingCommand("f", "b", ""), killCommand("f")} },
			serves: map[string]string{"f": "off"}, notes: []string{"flag f: it stays killed"}},
		"killed with another off variant": {later: func() []fsm.Command {
			edit := f.putFlagServingCommand("f", "a", "")
			edit.Flag.Off = "b"
			return []fsm.Command{edit, killCommand("f")}
		}, serves: map[string]string{"f": "b"}, notes: []string{"stays killed"}},
		"created and killed, with dependencies": {later: func() []fsm.Command {
			return []fsm.Command{
				putSegmentCommand("s", "u"), f.putFlagServingCommand("base", "a", ruleServingBToSegment("s")),
				f.putFlagServingCommand("new", "a", prerequisiteOnVariantA("base")), f.putFlagServingCommand("other", "a", ""), killCommand("new"),
			}
		}, serves: map[string]string{"new": "off", "base": "b", "other": ""},
			notes: []string{
				"flag base is not reverted", "flag new is not reverted: it did not exist then", "segment s is not reverted", "stays killed",
			}},
		"killed and deleted": {later: func() []fsm.Command { return []fsm.Command{killCommand("f"), remove} },
			serves: map[string]string{"f": "off"}, notes: []string{"it was killed when it was deleted, so it is re-created killed"}},
		"unkilled and deleted": {
			later:  func() []fsm.Command { return []fsm.Command{killCommand("f"), unkillCommand("f"), remove} },
			serves: map[string]string{"f": "a"},
		},
		"deleted by an earlier release": {
			version: 3, later: func() []fsm.Command { return []fsm.Command{remove, fsm.RaiseVersion{Version: fsm.StateVersion}} },
			serves: map[string]string{"f": "off"}, notes: []string{
				"does not show whether it was killed", "file-defined schedules are not reverted",
			},
		},
		"replaced by a config": {later: func() []fsm.Command { return []fsm.Command{remove, config} }, serves: map[string]string{"f": "a"}},
		"replaced by a killed flag in upper case": {
			later: func() []fsm.Command {
				return []fsm.Command{remove, f.putFlagServingCommand("F", "a", ""), killCommand("F")}
			},
			serves: map[string]string{"f": "", "F": "off"}, notes: []string{
				"flag F is not reverted", "flag f is not reverted: \"f\" differs only in case", "stays killed",
			},
		},
		"rollout beside an edit": {later: func() []fsm.Command {
			return []fsm.Command{f.putFlagServingCommand("f", "a", `,"description":"new"`), startRolloutToBCommand("f", 99_999)}
		},
			serves: map[string]string{"f": "b"}, notes: []string{"is not stopped and still controls its default"}},
		"rollout of an edited default": {later: func() []fsm.Command {
			return []fsm.Command{f.putFlagServingCommand("f", "off", ""), startRolloutToBCommand("f", 1)}
		},
			serves: map[string]string{"f": "off"}, notes: []string{"flag f is not reverted: rollout p-", "is not stopped"}},
		"rollout of a new flag": {later: func() []fsm.Command {
			return []fsm.Command{f.putFlagServingCommand("new", "a", ""), startRolloutToBCommand("new", 99_999)}
		},
			serves: map[string]string{"new": "b"}, notes: []string{"needs it; abort the rollout first", "is not stopped"}},
		"experiment on a new flag": {later: func() []fsm.Command {
			return []fsm.Command{
				putSalesMetricCommand, f.putFlagServingCommand("new", "a", ""), putExperimentCommand("x", "new", 99_999),
				fsm.TransitionExperiment{Scope: devScope, Key: "x", Action: model.ExperimentStart},
			}
		}, serves: map[string]string{"new": "b"}, notes: []string{
			`flag new is not reverted: experiment "x" controls`, "experiment x is not stopped",
		}},
		"schedules": {later: func() []fsm.Command {
			disable := func(flag string) fsm.Command {
				return fsm.PutSchedule{
					Scope:    devScope,
					Schedule: &model.Schedule{Flag: flag, Action: model.ActionDisable, Start: model.Instant(f.now + 60_000)},
				}
			}
			return []fsm.Command{f.putFlagServingCommand("new", "a", ""), disable("f"), disable("new")}
		}, serves: map[string]string{"new": ""}, notes: []string{"is kept and can override", "is deleted with the flag"}},
	} {
		t.Run(name, func(t *testing.T) {
			f = newFixtureAtStateVersion(t, cmp.Or(c.version, fsm.StateVersion))
			at := f.mustApply(f.putFlagServingCommand("f", "a", ""))
			f.mustApply(c.later()...)
			plan, err := f.mustLoadPast(at).Revert(t.Context(), model.Actor{}, nil)
			require.NoError(t, err)
			f.mustApply(plan.Batch)
			for key, want := range c.serves {
				require.Equal(t, want, f.devEnvironment().Snapshot().Evaluate(key, userContext(t, "u")).Variant, key)
			}
			require.Len(t, plan.Notes, len(c.notes), "%v", plan.Notes)
			for i, want := range c.notes {
				require.Contains(t, plan.Notes[i].Message, want)
			}
		})
	}
}

func TestRevert_ReportsEndedOverrides(t *testing.T) {
	f := newFixtureAtStateVersion(t, fsm.StateVersion)
	at := f.mustApply(f.putFlagServingCommand("killed", "a", ""), killCommand("killed"),
		f.putFlagServingCommand("released", "a", ""), startRolloutToBCommand("released", 10_000))
	id := model.RolloutID("p", at.Revision)
	f.mustApply(unkillCommand("killed"), fsm.TransitionRollout{
		Scope: devScope, ID: id, Action: model.RolloutActionPromoteFull, Reason: "test",
	})
	plan, err := f.mustLoadPast(at).Revert(t.Context(), model.Actor{}, nil)
	require.NoError(t, err)
	f.mustApply(plan.Batch)
	require.Equal(t, "a", f.devEnvironment().Snapshot().Evaluate("released", userContext(t, "u")).Variant)
	var notes []string
	for _, n := range plan.Notes {
		notes = append(notes, n.Message)
	}
	require.Equal(t, "flag killed: it was killed then and is not killed again\nflag released: rollout "+id+
		" was in effect then and is not restarted", strings.Join(notes, "\n"))
}

func TestRevert_FailsOnPolicyViolation(t *testing.T) {
	f := newFixtureAtStateVersion(t, fsm.StateVersion)
	at := f.mustApply(f.putFlagServingCommand("f", "a", `,"temporary":true,"expires":"2040-01-01"`))
	f.mustApply(f.putFlagServingCommand("f", "a", `,"temporary":true,"expires":"2040-01-01","owner":"shop"`),
		fsm.SetPolicy{Scope: devScope, Policy: model.Policy{TemporaryOwner: new(true)}})
	_, err := f.mustLoadPast(at).Revert(t.Context(), model.Actor{}, nil)
	require.ErrorContains(t, err, "owner")
}

func TestRevert_WarnsAboutLostDependencyOnKilledFlag(t *testing.T) {
	const clause = `[{"operator":"prerequisite","attribute":"base","values":["a"]}]`
	const rule = `,"rules":[{"id":"r","if":` + clause + `,"then":{"variant":"b"}}]`
	dependent, err := evaluator.DecodeSegment([]byte(`{"key":"s","rules":[{"if":` + clause + `}]}`))
	require.NoError(t, err)
	const removed = "flag f: the revert removes its dependency on killed flag base"
	for name, c := range map[string]struct {
		then, now      string // fields of the flag f
		segmentChanges bool
		want           string
	}{
		"prerequisite":      {now: prerequisiteOnVariantA("base"), want: removed + ", so"},
		"clause":            {now: rule, want: removed + ", so"},
		"through a flag":    {now: prerequisiteOnVariantA("middle"), want: removed + " through flag middle"},
		"through a segment": {now: ruleServingBToSegment("s"), want: removed + " through segment s"},
		"in a segment": {
			then: ruleServingBToSegment("s"), now: ruleServingBToSegment("s"), segmentChanges: true,
			want: "segment s: the revert removes its dependency on killed flag base",
		},
		"clause remains": {then: rule, now: prerequisiteOnVariantA("base") + rule, want: "flag f: the revert changes its dependency"},
		"kept":           {then: prerequisiteOnVariantA("base"), now: prerequisiteOnVariantA("base") + `,"description":"new"`},
		"restored":       {then: prerequisiteOnVariantA("base")},
		"not killed":     {now: prerequisiteOnVariantA("alive")},
	} {
		t.Run(name, func(t *testing.T) {
			f, put := newFixtureAtStateVersion(t, fsm.StateVersion), fsm.PutSegment{Scope: devScope, Segment: dependent}
			f.mustApply(f.putFlagServingCommand("base", "a", ""), f.putFlagServingCommand("alive", "a", ""),
				f.putFlagServingCommand("middle", "a", prerequisiteOnVariantA("base")), put)
			if c.segmentChanges {
				f.mustApply(putSegmentCommand("s", "u"))
			}
			at := f.mustApply(f.putFlagServingCommand("f", "a", c.then))
			f.mustApply(put, f.putFlagServingCommand("f", "a", c.now), killCommand("base"))
			plan, err := f.mustLoadPast(at).Revert(t.Context(), model.Actor{}, nil)
			require.NoError(t, err)
			if c.want == "" {
				require.Len(t, plan.Notes, 1, "only that base stays killed")
				return
			}
			require.Len(t, plan.Notes, 2)
			require.Equal(t, NoteDependency, plan.Notes[0].Kind)
			require.Contains(t, plan.Notes[0].Message, c.want)
		})
	}
}

func TestPlan_ReviewNotesFitInChangeRequest(t *testing.T) {
	plan := &Plan{}
	for range 500 {
		plan.Notes = append(plan.Notes, Note{Kind: NoteOverride, Message: "flag f: it stays killed"})
	}
	notes := plan.ReviewNotes(strings.Repeat("c", 512))
	require.Contains(t, notes, "more are not shown")
	require.NoError(t,
		fsm.Check(fsm.OpenChange{Scope: devScope, Title: "revert", Notes: notes, Commands: []fsm.Command{putSegmentCommand("s")}}))
}
