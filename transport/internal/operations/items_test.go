package operations_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

func TestItems_DistinguishFlagsFromConfigs(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"), stringConfig(t, "timeout", "5s"))
	f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", "user-1")})
	for _, tc := range []struct {
		object model.ObjectKind
		key    string
		kind   evaluator.Kind
		found  bool
	}{
		{model.ObjectFlag, "pay", evaluator.KindConfig, false}, {model.ObjectFlag, "timeout", evaluator.KindFlag, false},
		{model.ObjectFlag, "beta", "", false}, {model.ObjectSegment, "pay", "", false},
		{model.ObjectFlag, "pay", evaluator.KindFlag, true}, {model.ObjectFlag, "timeout", "", true}, {model.ObjectSegment, "beta", "", true},
	} {
		item := operations.ItemRef{Scope: dev, Object: tc.object, Key: tc.key, Kind: tc.kind}
		_, record, err := operations.FindItem(f.state(), item)
		require.Equal(t, tc.found, record != nil, "%+v: %v", tc, err)
		_, err = f.Items.Delete(t.Context(), f.request(f.admin), item)
		if tc.found {
			require.NoError(t, err)
		} else {
			requireRejected(t, err, model.KindNotFound, tc.key)
		}
	}
	flags, segments := f.env(dev).Len()
	require.Zero(t, flags+segments)
	_, _, err := operations.FindItem(f.state(), flagRef(missingScope, "pay"))
	requireRejected(t, err, model.KindNotFound, "missing")
}

func TestItemsPut_MustExistCreatesNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	req := f.request(f.admin)
	req.MustExist = true
	_, err := f.Items.PutFlag(t.Context(), req, dev, booleanFlag(t, "pay"))
	requireRejected(t, err, model.KindConflict, "does not exist")
	f.putFlags(dev, flagServing(t, "pay", "off"))
	require.True(t, f.accepted(f.Items.PutFlag(t.Context(), req, dev, booleanFlag(t, "pay"))).GetChanged())
}

func TestItemsAfter_ReturnsItemAsOfWrite(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	created := f.mustPut(staging, booleanFlag(t, "pay"))
	edited := f.mustPut(staging, flagServing(t, "pay", "off"))
	written := f.Items.After(flagRef(staging, "pay"), created)
	require.True(t, written.Created)
	require.Equal(t, "on", written.Record.Flag().Default.Variant)
	require.Equal(t, "admin", written.FlagState().GetUpdatedBy().GetId())
	require.False(t, f.Items.After(flagRef(staging, "pay"), edited).Created)
	f.deleteStaging()
	require.Nil(t, f.Items.After(flagRef(staging, "pay"), created).FlagState())
}

func TestEditMembers_WarnsAndRejects(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", "007", "b")})
	edit := func(scope model.Scope, key string, add, remove []string) (*hoistv1.Receipt, error) {
		return f.editMembers(f.request(f.admin), scope, key, add, remove)
	}
	warnings := f.accepted(edit(dev, "beta", []string{"c "}, []string{"7", "b"})).GetWarnings()
	requireLines(t, 1, warnings, `1 of the keys to remove are not in the include list, such as "7"`)
	requireLines(t, 1, warnings, `/add/0: "c "`)
	requireLines(t, 0, f.accepted(edit(dev, "beta", []string{"c"}, []string{"c "})).GetWarnings(), `"c "`)
	record, _ := f.env(dev).Segment("beta")
	require.Equal(t, []string{"007", "c"}, record.Segment().Include)

	_, err := edit(dev, "unknown", []string{"a"}, nil)
	requireRejected(t, err, model.KindNotFound, "unknown")
	_, err = edit(missingScope, "beta", []string{"a"}, nil)
	requireRejected(t, err, model.KindNotFound, "missing")
	_, err = edit(dev, "beta", []string{"a"}, []string{"a"})
	requireRejected(t, err, model.KindInvalid, "")
}

func TestLintWarnings_CoverDefinitionsWithoutStoredFindings(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	const finding = `variant "off" is never served`
	withoutOff := flagServing(t, "pay", "on")
	withoutOff.Off = ""
	requireLines(t, 1, f.mustPut(dev, withoutOff, &writeOptions{DryRun: true}).GetWarnings(), finding)
	requireLines(t, 1, f.mustPut(dev, withoutOff, &writeOptions{ChangeTitle: "add"}).GetWarnings(), finding)
	requireLines(t, 0, f.mustPut(dev, withoutOff).GetWarnings(), finding)
	receipt := f.accepted(f.Items.PutSegment(t.Context(), f.request(f.admin), dev, segmentOfKeys("beta", " a")))
	requireLines(t, 1, receipt.GetWarnings(), "/include/0: ")

	for count, summaries := range map[int]int{10: 0, 11: 1} {
		receipt := &hoistv1.Receipt{}
		warnings.AddFindings(receipt, slices.Repeat([]*hoistv1.Problem{{Field: "/off", Message: "unused"}}, count))
		requireLines(t, 10, receipt.GetWarnings(), "/off: unused")
		requireLines(t, summaries, receipt.GetWarnings(), "1 more findings")
	}
}

func TestMatchesFlagFilter_AppliesEveryFilter(t *testing.T) {
	t.Parallel()
	flag := booleanFlag(t, "pay", "shop", "web")
	flag.Owner, flag.Description = "payments", "The Checkout"
	for r, want := range map[*hoistv1.ListFlagsRequest]bool{
		{}: true,
		{Owner: "payments", Kind: "flag", Enabled: new(true), Killed: new(false), KeyPattern: "p*", Query: "checkOUT", Tags: flag.Tags}: true,
		{Owner: "search"}: false, {Kind: "config"}: false, {Enabled: new(false)}: false, {Killed: new(true)}: false,
		{KeyPattern: "s*"}: false, {Query: "cart"}: false, {Tags: []string{"shop", "mobile"}}: false,
	} {
		require.Equal(t, want, operations.MatchesFlagFilter(r, flag, nil), "%v", r)
	}
	flag.Archived = true
	require.False(t, operations.MatchesFlagFilter(&hoistv1.ListFlagsRequest{}, flag, nil))
	require.True(t, operations.MatchesFlagFilter(&hoistv1.ListFlagsRequest{IncludeArchived: true}, flag, nil))
}

func TestSetEnabled_TogglesWhatUsersGet(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	require.False(t, f.mustSetEnabled(dev, "pay", true).GetChanged())
	f.node.now = hoursAhead(1)
	start := model.Instant(hoursAhead(2).UnixMilli())
	f.apply(fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "pay", Action: model.ActionDisable, Start: start,
		End: model.Instant(hoursAhead(4).UnixMilli())}})
	f.node.now = hoursAhead(3)
	f.runDueSchedule(dev)
	id := f.accepted(f.Changes.ProposeToggle(t.Context(), f.request(f.admin), dev, "pay", "")).GetChangeId()
	require.Equal(t, "enable pay", f.storedChange(id).Title)
}

func TestImportConfigs_WritesAllOrNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, stringConfig(t, "kept", "1"))
	load := func(scope model.Scope, configs ...*evaluator.Flag) (*hoistv1.Receipt, error) {
		return f.Items.ImportConfigs(t.Context(), f.request(f.admin), scope, configs)
	}
	_, err := load(dev, stringConfig(t, "a", "1"), stringConfig(t, "a", "2"))
	requireProblemAt(t, err, "/items/1/key", "duplicate")
	_, err = load(dev, stringConfig(t, "a", "1"), stringConfig(t, "b c", "2"))
	requireProblemAt(t, err, "/items/1/key", "")
	_, err = load(missingScope, stringConfig(t, "a", "1"))
	requireRejected(t, err, model.KindNotFound, "missing")
	require.EqualValues(t, 2, f.accepted(load(dev, stringConfig(t, "a", "1"), stringConfig(t, "b", "2"))).GetItems())
	require.Len(t, f.env(dev).Flags(), 3)
}

func TestEditTags_EditsAllFlagsOrNone(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "cart", "old", "shop"), booleanFlag(t, "pay"))
	keys, shop := []string{"pay", "cart", "pay"}, []string{"shop"}
	for phrase, r := range map[string]*hoistv1.EditTagsRequest{
		"at least one flag":      {Add: shop},
		"expected 1 to 100":      {Keys: keys},
		"100 tags":               {Keys: keys, Add: shop, Remove: slices.Repeat([]string{"old"}, 100)},
		"both added and removed": {Keys: keys, Add: shop, Remove: shop},
		"unknown":                {Keys: []string{"pay", "unknown"}, Add: shop},
		"missing":                {Environment: "missing", Keys: keys, Add: shop},
	} {
		_, err := f.Items.EditTags(t.Context(), f.request(f.admin), r)
		require.ErrorContains(t, err, phrase)
	}
	require.Empty(t, f.storedFlag(dev, "pay").Tags)
	out, err := f.Items.EditTags(t.Context(), f.request(f.admin),
		&hoistv1.EditTagsRequest{Keys: keys, Add: shop, Remove: slices.Repeat([]string{"old"}, 99)})
	require.NoError(t, err)
	require.Equal(t, []string{"cart", "pay"}, out.GetKeys())
	require.Equal(t, shop, f.storedFlag(dev, "cart").Tags)
	require.Equal(t, shop, f.storedFlag(dev, "pay").Tags)
}

func TestSetSplit_KeepsBucketing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	byAccount := booleanFlag(t, "account")
	byAccount.Default = &evaluator.Serve{Split: &evaluator.Split{By: "account", Salt: "custom",
		Weights: []evaluator.Weight{{Variant: "on", Weight: 10_000}, {Variant: "off", Weight: 90_000}}}}
	f.putFlags(dev, booleanFlag(t, "pay"), byAccount, stringConfig(t, "timeout", "5s"))
	type weights = map[string]model.Percent
	set := func(scope model.Scope, key string, w weights) (*hoistv1.Receipt, error) {
		return f.Items.SetSplit(t.Context(), f.request(f.admin), scope, key, w)
	}
	f.accepted(set(dev, "pay", weights{"off": 100_000}))
	require.Equal(t, &evaluator.Serve{Variant: "off"}, f.storedFlag(dev, "pay").Default)
	for _, w := range []weights{{"off": 80_000, "on": 20_000}, {"on": 100_000}} {
		f.accepted(set(dev, "account", w))
		split := f.storedFlag(dev, "account").Default.Split
		require.Equal(t, [2]string{"account", "custom"}, [2]string{split.By, split.Salt})
		require.Equal(t, "on", split.Weights[0].Variant)
		require.EqualValues(t, w["on"], split.Weights[0].Weight)
	}
	_, err := set(dev, "pay", weights{"on": 100_000, "maybe": 0})
	requireProblemAt(t, err, "/weights", `no variant "maybe"`)
	_, err = set(dev, "pay", weights{"on": 99_999})
	requireProblemAt(t, err, "/weights", "not 100%")
	_, err = set(dev, "timeout", weights{"on": 100_000})
	requireRejected(t, err, model.KindInvalid, "cannot be split")
	_, err = set(dev, "unknown", nil)
	requireRejected(t, err, model.KindNotFound, "unknown")
	_, err = set(missingScope, "pay", nil)
	requireRejected(t, err, model.KindNotFound, "missing")
}

func TestSetSplit_DoesNotOverwriteConcurrentEdit(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	f.node.beforePropose = func(*fsm.Proposal) error {
		f.apply(fsm.SetEnabled{Scope: dev, Key: "pay"})
		return nil
	}
	_, err := f.Items.SetSplit(t.Context(), f.request(f.admin), dev, "pay", map[string]model.Percent{"on": 50_000, "off": 50_000})
	require.False(t, f.storedFlag(dev, "pay").Enabled)
	requireRejected(t, err, model.KindConflict, "read it again")

	f.node.beforePropose = func(*fsm.Proposal) error {
		f.apply(fsm.Kill{Scope: dev, Key: "pay", Reason: "incident"}) // a kill does not edit the definition
		return nil
	}
	f.accepted(f.Items.SetSplit(t.Context(), f.request(f.admin), dev, "pay", map[string]model.Percent{"off": 100_000}))

	stale := f.request(f.admin, &writeOptions{ExpectedRevision: new(uint64(1))})
	_, err = f.Items.SetSplit(t.Context(), stale, dev, "pay", map[string]model.Percent{"on": 100_000})
	requireRejected(t, err, model.KindConflict, "expected at revision 1,")
}

func TestItemsPut_IgnoresOrderOfTargetsAndKeys(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, trialFlag(t, `"acme","globex"`))
	reordered := trialFlag(t, `"globex","acme"`)
	require.False(t, f.mustPut(dev, reordered).GetChanged())
	withoutEnd := []*hoistv1.TargetEnd{{Key: "acme"}}
	require.False(t, f.accepted(f.Items.PutFlagWithEnds(t.Context(), f.request(f.admin), dev, reordered, withoutEnd)).GetChanged())

	f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("beta", "user-1", "user-2")})
	require.False(t, f.accepted(f.Items.PutSegment(t.Context(), f.request(f.admin), dev, segmentOfKeys("beta", "user-2", "user-1"))).
		GetChanged())
}

func TestPutFlag_EnablesRuleOnlyForClientThatKnowsDisabledRules(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	stored, edited := flagWithPrerequisite(t, "pay", "base"), flagWithPrerequisite(t, "pay", "base")
	stored.Rules[0].Disabled = true
	f.putFlags(dev, booleanFlag(t, "base"), stored)
	_, err := f.tryPut(dev, edited)
	requireProblemAt(t, err, "/rules/0/disabled", `rule "members" is disabled, and this write would enable it`)
	f.mustPut(dev, withName(stored))

	req := f.request(f.admin)
	req.KnowsDisabledRules = true
	f.accepted(f.Items.PutFlag(t.Context(), req, dev, edited))
	require.False(t, f.storedFlag(dev, "pay").Rules[0].Disabled)
}

func TestMergeSegment_LimitsRulesOfDraft(t *testing.T) {
	t.Parallel()
	merge := func(rules int) error {
		draft := &hoistv1.Segment{Key: "beta", Rules: slices.Repeat([]*hoistv1.SegmentRule{{}}, rules)}
		_, err := operations.MergeSegment(&hoistv1.MergeSegmentRequest{Base: &hoistv1.Segment{}, Edited: draft, Stored: &hoistv1.Segment{}})
		return err
	}
	require.NoError(t, merge(2*evaluator.MaxRules))
	requireProblemAt(t, merge(2*evaluator.MaxRules+1), "/edited/rules", "too many rules")
}

func (f *fixture) editMembers(req operations.Request, scope model.Scope, key string, add, remove []string) (*hoistv1.Receipt, error) {
	return f.Items.EditMembers(f.t.Context(), req, fsm.EditMembers{Scope: scope, Key: key, Add: add, Remove: remove})
}

func TestPutFlag_WarnsAboutKeyOfRecentlyDeletedFlag(t *testing.T) {
	t.Parallel()
	runWithFakeClock(t, "unless it is restored", func(t *testing.T, f *fixture) {
		create := func(keys string) []string {
			defer f.apply(fsm.DeleteFlag{Scope: dev, Key: "trial"})
			return linesWith(f.mustPut(dev, trialFlag(t, keys)).GetWarnings(), "that was deleted")
		}
		require.Empty(t, create(`"acme"`))
		require.Empty(t, create(`"acme"`))
		require.Len(t, create(`"globex"`), 1)
		f.passHours(31 * 24)
		require.Empty(t, create(`"hooli"`))
	})
}
