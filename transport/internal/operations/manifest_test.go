package operations_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

func manifestOfFlags(flags ...*evaluator.Flag) *hoistv1.Manifest {
	m := &hoistv1.Manifest{}
	for _, flag := range flags {
		m.Flags = append(m.Flags, flag.Canonical())
	}
	return m
}

func manifestRecords(documents ...string) (records [][]byte) {
	for _, document := range documents {
		records = append(records, []byte(document))
	}
	return records
}

// mustApplyFiles applies a copy of the manifest as the admin.
func (f *fixture) mustApplyFiles(scope model.Scope, m *hoistv1.Manifest, options ...*writeOptions) *hoistv1.ApplyResponse {
	f.t.Helper()
	r := &hoistv1.ApplyRequest{Environment: scope.Environment, Manifest: proto.CloneOf(m), OverwriteDrift: true}
	out, err := f.Manifests.Apply(f.t.Context(), f.request(f.admin, options...), r)
	require.NoError(f.t, err)
	return out
}

// pruneFiles applies a manifest to dev with pruning, overwrites drift, and returns the warnings.
func (f *fixture) pruneFiles(caller auth.Caller, m *hoistv1.Manifest) []string {
	f.t.Helper()
	out, err := f.Manifests.Apply(f.t.Context(), f.request(caller), &hoistv1.ApplyRequest{Manifest: m, Prune: true, OverwriteDrift: true})
	require.NoError(f.t, err)
	return manifestWarningLines(out.GetWarnings())
}

func manifestWarningLines(warnings []*hoistv1.ManifestWarning) (lines []string) {
	for _, w := range warnings {
		lines = append(lines, w.GetKind()+": "+w.GetMessage())
	}
	return lines
}

func TestManifestApply_RetryKeepsLaterEdits(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	files := manifestOfFlags(booleanFlag(t, "pay"))
	first := f.mustApplyFiles(dev, files, &writeOptions{RequestId: "apply"})
	require.Len(t, first.GetChanges(), 1)
	require.Equal(t, "create", first.GetChanges()[0].GetAction())
	f.mustPut(dev, flagServing(t, "pay", "off"))
	require.True(t, f.mustApplyFiles(dev, files, &writeOptions{RequestId: "apply"}).GetReceipt().GetReplayed())
	require.Equal(t, "off", f.storedFlag(dev, "pay").Default.Variant)

	// The first attempt is committed while this server proposes the retry.
	f.node.beforePropose = func(*fsm.Proposal) error {
		f.node.beforePropose = nil
		again := f.mustApplyFiles(dev, files, &writeOptions{RequestId: "again"})
		requireLines(t, 1, manifestWarningLines(again.GetWarnings()), "overwritten: flag pay was changed by admin")
		return nil
	}
	retry := f.mustApplyFiles(dev, files, &writeOptions{RequestId: "again"})
	require.True(t, retry.GetReceipt().GetReplayed())
	require.Empty(t, retry.GetChanges())
	require.Empty(t, retry.GetWarnings())
}

func TestManifestApply_ComparesExpectedRevisionWithEnvironment(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"), booleanFlag(t, "search"))
	f.mustApplyFiles(dev, manifestOfFlags(flagServing(t, "pay", "off")), &writeOptions{ExpectedRevision: new(f.env(dev).Revision())})
	_, err := f.Manifests.Apply(t.Context(), f.request(f.admin, &writeOptions{ExpectedRevision: new(uint64(1))}),
		&hoistv1.ApplyRequest{Manifest: manifestOfFlags(booleanFlag(t, "pay"))})
	requireRejected(t, err, model.KindConflict, "")
}

func TestManifestApply_ToOpenRequestAcceptsRevisionOfEnvironmentOrRequest(t *testing.T) {
	t.Parallel()
	for _, keys := range [][]string{{"pay"}, {"pay", "search"}} {
		for _, expected := range []string{"environment", "request", "outdated"} {
			if expected == "request" && len(keys) == 1 {
				continue // the expectation of a single write refers to its flag
			}
			t.Run(strings.Join(keys, "+")+"/"+expected, func(t *testing.T) {
				t.Parallel()
				f := newFixture(t)
				revisions := map[string]uint64{"outdated": f.mustPut(dev, booleanFlag(t, "cart")).GetRevision()}
				f.putFlags(dev, booleanFlag(t, "pay"), booleanFlag(t, "search"))
				id := f.openChangeOf(dev, fsm.SetEnabled{Scope: dev, Key: "cart"})
				f.putFlags(dev, booleanFlag(t, "banner"))
				revisions["request"], revisions["environment"] = f.storedChange(id).Revision, f.env(dev).Revision()
				var flags []*evaluator.Flag
				for _, key := range keys {
					flags = append(flags, flagServing(t, key, "off"))
				}
				options := &writeOptions{ChangeId: id, ExpectedRevision: new(revisions[expected])}
				_, err := f.Manifests.Apply(t.Context(), f.request(f.admin, options),
					&hoistv1.ApplyRequest{Manifest: manifestOfFlags(flags...)})
				if expected == "outdated" {
					requireRejected(t, err, model.KindConflict, "expected at revision")
					return
				}
				require.NoError(t, err)
				require.Len(t, f.storedChange(id).Commands(), len(keys))
			})
		}
	}
}

func TestManifestApply_AsChangeRequest(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(staging, booleanFlag(t, "same"))
	for _, options := range []*writeOptions{{ChangeTitle: "sync"}, startingIn("sync", 1)} {
		require.Empty(t, f.mustApplyFiles(staging, manifestOfFlags(booleanFlag(t, "same")), options).GetReceipt().GetChangeId())
	}
	files := manifestOfFlags(booleanFlag(t, "same"), booleanFlag(t, "pay"))
	id := f.mustApplyFiles(staging, files, &writeOptions{ChangeTitle: "sync"}).GetReceipt().GetChangeId()
	require.Len(t, f.storedChange(id).Commands(), 1)
	f.mustApplyFiles(staging, manifestOfFlags(booleanFlag(t, "cart")), &writeOptions{ChangeId: id})
	require.Len(t, f.storedChange(id).Commands(), 1, "the files replace the content")
	require.Equal(t, "cart", fsm.TargetOf(f.storedChange(id).Commands()[0]).Key)
}

func TestManifest_RejectsInvalidFiles(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	standard := globalMetricTemplate("standard", true)
	const schedule = `{"flag":"pay","action":"DISABLE","start":"2099-01-01T00:00:00.000Z"}`
	for name, tc := range map[string]struct {
		manifest      *hoistv1.Manifest
		field, phrase string
	}{
		"keys that differ in case": {manifestOfFlags(booleanFlag(t, "pay"), booleanFlag(t, "Pay")), "/flags/1/key", "first defined at /flags/0"},
		"malformed JSON":           {&hoistv1.Manifest{Flags: manifestRecords(`{`)}, "/flags/0", ""},
		"invalid definition":       {&hoistv1.Manifest{Segments: manifestRecords(`{"key":"a b"}`)}, "/segments/0/key", ""},
		"duplicate segment":        {&hoistv1.Manifest{Segments: manifestRecords(`{"key":"a"}`, `{"key":"a"}`)}, "/segments/1/key", "duplicate"},
		"duplicate schedule": {&hoistv1.Manifest{Schedules: manifestRecords(schedule, schedule)},
			"/schedules/1/key", `duplicate key "pay",`},
		"two default templates": {&hoistv1.Manifest{Templates: manifestRecords(standard, globalMetricTemplate("slow", true))},
			"/templates", "standard and slow are both the default"},
		"invalid condition": {&hoistv1.Manifest{StatesTemplates: true, Flags: manifestOfFlags(booleanFlag(t, "pay")).GetFlags(),
			Templates: manifestRecords(strings.Replace(standard, "result > 0.05", "result >", 1))},
			"/templates/standard/plan/analysis/background/metrics/0/failureCondition", ""},
		"pruning with only templates": {&hoistv1.Manifest{StatesTemplates: true, Templates: manifestRecords(standard)},
			"/prune", "would delete every flag"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := f.Manifests.Diff(t.Context(), f.state(), f.admin,
				&hoistv1.DiffRequest{Manifest: proto.CloneOf(tc.manifest), Prune: true})
			requireProblemAt(t, err, tc.field, tc.phrase)
			_, err = f.Manifests.Apply(t.Context(), f.request(f.admin), &hoistv1.ApplyRequest{Manifest: tc.manifest, Prune: true})
			requireProblemAt(t, err, tc.field, tc.phrase)
		})
	}
	_, err := f.Manifests.Apply(t.Context(), f.request(f.admin), &hoistv1.ApplyRequest{Environment: "missing"})
	requireRejected(t, err, model.KindNotFound, "missing")
	_, err = f.Manifests.Diff(t.Context(), f.state(), f.admin, &hoistv1.DiffRequest{Environment: "missing"})
	requireRejected(t, err, model.KindNotFound, "missing")
}

func TestManifest_LimitsProblems(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, record := range []string{`{"key":"same"}`, `{`} {
		m := &hoistv1.Manifest{Segments: slices.Repeat(manifestRecords(record), evaluator.MaxProblems+5)}
		_, err := f.Manifests.Apply(t.Context(), f.request(f.admin), &hoistv1.ApplyRequest{Manifest: m})
		problems, _ := errors.AsType[evaluator.Problems](err)
		require.Len(t, problems, evaluator.MaxProblems)
	}
}

func TestManifestPrune_KeepsKilledFlagsAndTheirDependencies(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", "user-1")})
	f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("staff", "user-2")})
	f.putFlags(dev, flagForSegment(t, "pay", "beta"), flagForSegment(t, "unused", "staff"), booleanFlag(t, "listed"))
	f.apply(fsm.Kill{Scope: dev, Key: "pay", Reason: "incident"})
	f.apply(fsm.Kill{Scope: dev, Key: "listed", Reason: "incident"})

	warnings := f.pruneFiles(f.admin, manifestOfFlags(flagServing(t, "listed", "off")))
	requireLines(t, 2, warnings, "so it is pruned")
	requireLines(t, 1, warnings, "killed: flag pay is not pruned, because it is killed")
	requireLines(t, 1, warnings, "killed: segment beta is not pruned, because the killed flag pay depends on it")
	flags, segments := f.env(dev).Len()
	require.Equal(t, [2]int{2, 1}, [2]int{flags, segments})
	require.Equal(t, "off", f.storedFlag(dev, "listed").Default.Variant)
}

func TestManifestPrune_KeepsItemsOutsideScope(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	editor := f.caller("editor", model.RoleEditor, "key:shop-*")
	f.putFlags(dev, booleanFlag(t, "shop-old"), booleanFlag(t, "other0"))
	files := func() *hoistv1.Manifest { return manifestOfFlags(booleanFlag(t, "shop-new")) }
	require.Empty(t, f.pruneFiles(editor, files())[1:], "only the flag in scope is named")
	require.Len(t, f.env(dev).Flags(), 2)
	require.Equal(t, []string{"flag/other0"}, operations.ItemsOutsideScope(f.state(), f.env(dev), editor.Actor))
	requireLines(t, 1, f.pruneFiles(f.admin, files()), "overwritten: flag other0 was created by")
}

func TestManifestApply_KeepsShippedVariant(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putButtonExperiment(dev)
	files := manifestOfFlags(flagServing(t, "button", "off"))
	f.mustApplyFiles(dev, files)
	f.apply(fsm.TransitionExperiment{Scope: dev, Key: "button", Action: model.ExperimentStart})
	f.apply(fsm.TransitionExperiment{Scope: dev, Key: "button", Action: model.ExperimentShip, Variant: "on", Reason: "it won"})
	warnings := manifestWarningLines(f.mustApplyFiles(dev, files).GetWarnings())
	requireLines(t, 1, warnings, "kept: flag button serves on since experiment button was shipped")
	require.Equal(t, "on", f.storedFlag(dev, "button").Default.Variant)
}

func TestManifestApply_KeepsVariantOfCompletedRollout(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustApplyFiles(dev, manifestOfFlags(checkoutFlagWith(t, checkoutServingOff)))
	id := startRolloutFromPlan(f, f.admin, checkoutPlan)
	f.apply(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPromoteFull, Reason: "done"})
	apply := func(fields string) []string {
		return manifestWarningLines(f.mustApplyFiles(dev, manifestOfFlags(checkoutFlagWith(t, fields))).GetWarnings())
	}
	requireLines(t, 1, linesWith(apply(checkoutServingOff), "is kept; "), "kept: flag checkout serves on since rollout "+id+" completed")
	requireLines(t, 1, apply(checkoutDisabledWithOff), "is kept, but no user gets it, because the files disable the flag; ")
}

func TestManifestDiff_ReviewsChangesWithoutWriting(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	diff := func(caller auth.Caller, impact bool, flags ...*evaluator.Flag) *hoistv1.DiffResponse {
		out, err := f.Manifests.Diff(t.Context(), f.state(), caller,
			&hoistv1.DiffRequest{Manifest: manifestOfFlags(flags...), Impact: impact})
		require.NoError(t, err)
		return out
	}
	unchanged := diff(f.admin, false, booleanFlag(t, "pay"))
	require.Empty(t, unchanged.GetChanges())
	require.Nil(t, unchanged.GetEffect())
	require.Nil(t, unchanged.GetImpact())

	changed := diff(f.admin, true, flagServing(t, "pay", "off"))
	require.Len(t, changed.GetChanges(), 1)
	requireLines(t, 1, changed.GetChanges()[0].GetLines(), "default")
	require.Contains(t, changed.GetEffect().GetSummary(), "Everyone gets `off`")
	require.NotNil(t, changed.GetImpact().GetPosition())
	requireLines(t, 1, manifestWarningLines(changed.GetWarnings()), "overwritten: flag pay was created by")

	foreign := diff(f.caller("editor", model.RoleEditor, "key:shop-*"), false, flagServing(t, "pay", "off"))
	requireLines(t, 1, manifestWarningLines(foreign.GetWarnings()), "scope: you could not apply these changes")

	mistyped := decodeFlag(t, `{"key":"limit","kind":"config","type":"string","value":"long","schema":{"maxLength":1}}`)
	for _, flag := range []*evaluator.Flag{flagForSegment(t, "cart", "unknown"), mistyped} {
		failing := diff(f.admin, true, flag)
		requireLines(t, 1, manifestWarningLines(failing.GetWarnings()), "applying the changes would fail")
		require.NotEmpty(t, failing.GetRejection())
		require.Nil(t, failing.GetEffect())
		requireLines(t, 1, failing.GetImpact().GetGaps(), "nothing was compared")
	}
	require.Empty(t, f.node.proposals)
}

func TestManifestPrune_DeletesCycleOfArchivedFlags(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	first, second := flagWithPrerequisite(t, "first", "second"), flagWithPrerequisite(t, "second", "first")
	first.Archived, second.Archived = true, true
	f.apply(fsm.Batch{Scope: dev, Commands: []fsm.Command{fsm.PutFlag{Flag: first}, fsm.PutFlag{Flag: second}}})
	f.putFlags(dev, booleanFlag(t, "pay"))
	f.apply(fsm.Kill{Scope: dev, Key: "pay", Reason: "incident"})
	requireLines(t, 1, f.pruneFiles(f.admin, manifestOfFlags()), "killed: ")
	require.Len(t, f.env(dev).Flags(), 1)
}
