package operations_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// tieredFlag returns the flag "tier". serves holds the variant of its default, and that of its rule for the plan pro if it has one.
func tieredFlag(t *testing.T, serves string) *evaluator.Flag {
	fallback, pro, hasRule := strings.Cut(serves, " ")
	f := decodeFlag(t, fmt.Sprintf(`{"key":"tier","type":"string","enabled":true,"off":"a","default":{"variant":%q},
		"variants":[{"key":"a","value":"a"},{"key":"b","value":"b"},{"key":"c","value":"c"}],
		"rules":[{"id":"pro","if":[{"attribute":"plan","operator":"in","values":["pro"]}],"then":{"variant":%q}}]}`, fallback, pro))
	if !hasRule {
		f.Rules = nil
	}
	return f
}

func (f *fixture) servedTiers() string {
	stored := f.storedFlag(dev, "tier")
	serves := stored.Default.Variant
	for _, r := range stored.Rules {
		serves += " " + r.Then.Variant
	}
	return serves
}

func (f *fixture) tryKeepingDrift(m *hoistv1.Manifest, options ...*writeOptions) (*hoistv1.ApplyResponse, error) {
	return f.Manifests.Apply(f.t.Context(), f.request(f.admin, options...),
		&hoistv1.ApplyRequest{Manifest: m, Prune: true, KeepDrift: true, KnowsConflicts: true})
}

// applyKeepingDrift applies files to dev with pruning, and returns the warnings. It also checks that a snapshot holds the records.
func (f *fixture) applyKeepingDrift(m *hoistv1.Manifest, options ...*writeOptions) []string {
	f.t.Helper()
	out, err := f.tryKeepingDrift(m, options...)
	require.NoError(f.t, err)
	var snapshot bytes.Buffer
	require.NoError(f.t, f.state().Save(&snapshot))
	_, err = fsm.SummarizeSnapshot(bytes.NewReader(snapshot.Bytes()), 0, func(int64) error { return nil })
	require.NoError(f.t, err)
	require.NoError(f.t, fsm.NewStore().Load(&snapshot))
	return manifestWarningLines(out.GetWarnings())
}

// runTierStep runs a step such as "merge a b", and returns the warnings of an apply.
func (f *fixture) runTierStep(t *testing.T, step string) []string {
	action, serves, _ := strings.Cut(step, " ")
	flag := tieredFlag(t, serves)
	switch action {
	case "describe":
		flag.Description, flag.Rules[0].Description = "new", "new"
		return f.applyKeepingDrift(manifestOfFlags(flag))
	case "merge":
		return f.applyKeepingDrift(manifestOfFlags(flag))
	case "drop":
		return f.applyKeepingDrift(manifestOfFlags())
	case "request":
		return f.applyKeepingDrift(manifestOfFlags(flag), &writeOptions{ChangeTitle: "files"})
	case "plain":
		return manifestWarningLines(f.mustApplyFiles(dev, manifestOfFlags(flag)).GetWarnings())
	case "accept":
		f.moveChange(f.admin, f.env(dev).Changes()[0].ID, fsm.ChangeActionApply)
	case "edit":
		f.mustPut(dev, flag, &writeOptions{Comment: step})
	case "churn":
		for i := range 25 {
			flag.Name = fmt.Sprint(i)
			f.mustPut(dev, flag)
		}
	case "delete":
		f.apply(fsm.DeleteFlag{Scope: dev, Key: "tier"})
	case "undo":
		f.apply(
			fsm.Restore{
				Scope:    dev,
				Object:   model.ObjectFlag,
				Key:      "tier",
				Revision: f.env(dev).History(model.ObjectFlag, "tier")[1].Revision,
			},
		)
	}
	return nil
}

func TestManifestApply_MergesWithRecord(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct{ steps, serves, warnings string }{
		"unchanged files":            {"merge a a, edit b a, merge a a", "b a", `^kept: drift is kept in 1 item: flag tier;.*$`},
		"another value":              {"merge a a, edit b a, merge a c", "b c", `^kept: flag tier was changed by admin.*edit b a.*$`},
		"the same value":             {"merge a a, edit b a, merge c a", "b a", `^conflict: .*edit b a.*the default "b" → "c"$`},
		"each write is named":        {"plain a a, edit b a, edit c a, edit c b, plain a a", "a a", `^.*edit c b.*\n.*edit c a.*$`},
		"one rule ID":                {"merge a, edit a b, merge a c", "a b", `^conflict: .*rule "pro"`},
		"edit after an export":       {"merge a a, edit b a, edit a a, merge a c, merge b c", "b c", `^overwritten: .*edit a a.*"a" → "b"$`},
		"undo after an export":       {"plain a a, edit b a, undo, plain b a", "b a", `^overwritten: flag tier was reverted`},
		"deletion after an export":   {"edit a a, delete, merge a a", "a a", `^overwritten: flag tier was deleted`},
		"removed rule":               {"merge a b, edit a, describe a b, describe a b", "a", `^kept.*$`},
		"edit of a removed rule":     {"merge a b, edit a, describe a c", "a", `^conflict: .*rule "pro" is added$`},
		"hotfix after an export":     {"merge a a, edit b a, plain a a, merge b a", "b a", `^overwritten.*$`},
		"no record":                  {"edit b a, merge a a", "a a", `^overwritten: flag tier was created by admin`},
		"revert of an export":        {"merge a a, edit b a, request b a, merge a a", "a a", `^$`},
		"the ordinary record":        {"plain a a, edit b a, merge a c", "b c", `^kept`},
		"hotfix":                     {"merge a a, plain b a, merge a c", "b c", `^kept`},
		"overwritten hotfix":         {"merge a a, plain b a, plain a a", "a a", `^overwritten`},
		"hotfix during a request":    {"plain a a, request a c, plain b a, merge a c", "b c", `^kept`},
		"request that is open":       {"merge a a, request b a, merge b a", "b a", `^$`},
		"edit during a request":      {"merge a a, request b a, edit a c, accept, merge b a", "b c", `^kept`},
		"request without an effect":  {"merge a a, request b a, edit b a, accept, merge a a", "a a", `^$`},
		"evicted history":            {"merge a a, churn b a, merge a c", "b c", `an earlier write`},
		"deleted item":               {"merge a a, delete, describe a a", "", `^kept: flag tier was deleted`},
		"edit of a deleted item":     {"merge a a, delete, merge b a", "b a", `^overwritten: flag tier was deleted`},
		"deleted item is added back": {"merge a a, delete, drop, merge a a", "a a", `^$`},
		"item of a user":             {"edit a a, drop", "a a", `^kept`},
		"pruned edit":                {"merge a a, edit b a, drop", "", `^overwritten: .*edit b a.*pruned$`},
		"reverted apply":             {"merge a a, merge b a, undo, describe b a", "a a", `^reverted: .*edit: the default "a" → "b"$`},
		"corrected apply":            {"merge a a, merge b a, undo, merge b a, merge c a", "c a", `^overwritten: .*reverted.*"a" → "c"$`},
		"unrelated edit":             {"merge a a, merge b a, undo, merge b c", "a a", `^reverted`},
		"withdrawn apply":            {"merge a a, edit a c, merge b a, undo, merge a a, merge a a", "a c", `^kept.*$`},
		"repeated apply":             {"merge a a, merge b a, undo, plain b a, merge b a", "b a", `^$`},
		"reverted prune":             {"merge a a, drop, undo, drop", "a a", `^reverted`},
		"undo of an exported edit":   {"merge a a, edit b a, merge b a, undo, merge b a", "a a", `^kept.*$`},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			var warnings []string
			for step := range strings.SplitSeq(tc.steps, ", ") {
				warnings = f.runTierStep(t, step)
			}
			require.Regexp(t, tc.warnings, strings.Join(warnings, "\n"))
			if tc.serves == "" {
				require.Empty(t, f.env(dev).Flags())
			} else {
				require.Equal(t, tc.serves, f.servedTiers())
			}
		})
	}
}

func TestManifestApply_RecordsMatchingItemOnce(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.runTierStep(t, "edit a a")
	needsRecord := func() bool {
		r := &hoistv1.DiffRequest{Manifest: manifestOfFlags(tieredFlag(t, "a a")), KeepDrift: true}
		out, err := f.Manifests.Diff(t.Context(), f.state(), f.admin, r)
		require.NoError(t, err)
		return out.GetNeedsRecord()
	}
	f.applyKeepingDrift(manifestOfFlags(tieredFlag(t, "a a")), &writeOptions{DryRun: true})
	require.True(t, needsRecord())
	f.runTierStep(t, "request a a")
	require.False(t, needsRecord())
	require.Empty(t, f.env(dev).Changes())
	require.Len(t, f.env(dev).History(model.ObjectFlag, "tier"), 1)
	f.runTierStep(t, "edit b a")
	require.False(t, needsRecord(), "drift does not change the record")
}

func TestManifestApply_TakesRecordFromOlderStateVersion(t *testing.T) {
	t.Parallel()
	f := newFixtureAtVersion(t, stateversion.FileRecords-1)
	f.applyFilesWithoutRecord(tieredFlag(t, "a a"))
	f.runTierStep(t, "edit b a")
	f.upgrade()
	requireLines(t, 1, f.runTierStep(t, "merge a c"), `"edit b a"`)
	require.Equal(t, "b c", f.servedTiers())
}

func TestManifestApply_NamesDriftInInvalidResult(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	files := func(flag *evaluator.Flag) *hoistv1.Manifest {
		return &hoistv1.Manifest{Flags: [][]byte{flag.Canonical()}, Segments: manifestRecords(`{"key":"beta"}`)}
	}
	flag := tieredFlag(t, "a a")
	f.applyKeepingDrift(files(flag))
	f.runTierStep(t, "edit c a")
	f.mustPut(dev, flagForSegment(t, "pilot", "beta"))
	_, err := f.tryKeepingDrift(manifestOfFlags(flag))
	require.ErrorContains(t, err, "flag pilot was created by admin")
	flag.Variants = flag.Variants[:2]
	_, err = f.tryKeepingDrift(files(flag))
	require.ErrorContains(t, err, `"edit c a"`)
}

func TestManifestPrune_NamesScheduleOfPrunedFlag(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.runTierStep(t, "merge a")
	f.apply(
		fsm.PutSchedule{
			Scope:    dev,
			Schedule: &model.Schedule{Flag: "tier", Action: model.ActionDisable, Start: "2099-01-01T00:00:00.000Z"},
		},
	)
	requireLines(t, 1, f.runTierStep(t, "drop"), "overwritten: flag tier was given the schedule")
}

func TestManifestPrune_KeepsItemOfHotfix(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustApplyFiles(dev, manifestOfFlags(tieredFlag(t, "a"), booleanFlag(t, "old")))
	f.runTierStep(t, "request a")
	f.mustApplyFiles(dev, manifestOfFlags(booleanFlag(t, "hotfix")))
	f.runTierStep(t, "merge a")
	require.Len(t, f.env(dev).Flags(), 2)
	require.Equal(t, "hotfix", f.env(dev).Flags()[0].Key)
}

func TestManifestApply_KeepsDriftOfSchedulesAndTemplates(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	files := func() *hoistv1.Manifest {
		m := manifestOfFlags(checkoutFlagWith(t, checkoutServingOff))
		m.StatesSchedules, m.Schedules = true, [][]byte{checkoutFileSchedule("").Record()}
		m.StatesTemplates, m.Templates = true, manifestRecords(globalMetricTemplate("standard", false))
		return m
	}
	require.Empty(t, f.applyKeepingDrift(files()))
	renamed := *f.env(dev).Templates()[0]
	renamed.Key = "careful"
	f.apply(fsm.PutTemplate{Scope: dev, Template: &renamed})
	f.apply(fsm.DeleteTemplate{Scope: dev, Key: "standard"})
	f.apply(fsm.DropSchedule{Scope: dev, Flag: "checkout"})
	requireLines(t, 3, f.applyKeepingDrift(files()), "kept: ")
	require.Empty(t, f.env(dev).Schedules())
	require.Equal(t, []*model.PlanTemplate{&renamed}, f.env(dev).Templates())

	requireLines(t, 3, linesWith(f.pruneFiles(f.admin, files()), " at 20"), "overwritten: ")
	require.Len(t, f.env(dev).Schedules(), 1)
	without := files()
	without.Schedules, without.Templates = nil, nil
	require.Empty(t, f.applyKeepingDrift(without))
	require.Empty(t, f.env(dev).Schedules())
	require.Empty(t, f.env(dev).Templates())
}

func TestManifestApply_KeepsKeysOfSegmentThatExceedsLogEntry(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	segment := &evaluator.Segment{Key: "customers"}
	for i := range fsm.MaxEntry / 100 {
		segment.Include = append(segment.Include, fmt.Sprintf("%0100d", i))
	}
	for round := range 3 {
		segment.Include = segment.Include[1:]
		f.applyKeepingDrift(&hoistv1.Manifest{Segments: [][]byte{segment.Canonical()}})
		require.Len(t, f.env(dev).Segments()[0].Segment().Include, len(segment.Include)+round)
		f.apply(fsm.EditMembers{Scope: dev, Key: "customers", Add: []string{fmt.Sprint("trial-", round)}})
	}
}

func TestDriftWarnings_NameTheNextApplyOnlyIfItOverwrites(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		apply *hoistv1.ApplyRequest
		want  string
	}{
		"files":      {&hoistv1.ApplyRequest{}, ""},
		"operator":   {&hoistv1.ApplyRequest{Source: "FlagSet shop/tier"}, "FlagSet shop/tier manages flag tier, and will overwrite this write; make the same edit there"},
		"kept drift": {&hoistv1.ApplyRequest{KeepDrift: true}, ""},
		"import":     {&hoistv1.ApplyRequest{OneTime: true}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			tc.apply.Manifest = manifestOfFlags(tieredFlag(t, "a a"))
			_, err := f.Manifests.Apply(t.Context(), f.request(f.admin), tc.apply)
			require.NoError(t, err)
			for _, options := range []*writeOptions{{DryRun: true}, {ChangeTitle: "edit"}, {}} {
				requireWarning(t, tc.want, f.mustPut(dev, tieredFlag(t, "b b"), options), problem.DiffersFromFiles)
			}
			requireWarning(t, "", f.mustPut(dev, tieredFlag(t, "a b")), problem.DiffersFromFiles)
		})
	}
}
