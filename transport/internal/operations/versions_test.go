package operations_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

var (
	checkoutFlagRef = operations.ItemRef{Scope: dev, Object: model.ObjectFlag, Key: "checkout"}
	betaSegmentRef  = operations.ItemRef{Scope: dev, Object: model.ObjectSegment, Key: "beta"}
)

// putCheckoutVersions writes versions of the flag checkout that are tagged v0, v1 and so on, and returns their revisions.
func putCheckoutVersions(f *fixture, count int) (revisions []uint64) {
	for i := range count {
		revisions = append(revisions, f.apply(fsm.PutFlag{Scope: dev, Flag: booleanFlag(f.t, "checkout", fmt.Sprint("v", i))}).Revision)
	}
	return revisions
}

// putBetaVersions writes versions of the segment beta that include u0, u1 and so on, and returns their revisions.
func putBetaVersions(f *fixture, count int) (revisions []uint64) {
	for i := range count {
		segment := &evaluator.Segment{Key: "beta", Include: []string{fmt.Sprint("u", i)}}
		revisions = append(revisions, f.apply(fsm.PutSegment{Scope: dev, Segment: segment}).Revision)
	}
	return revisions
}

// revisionsOldestFirst returns the revisions of versions that are listed newest first.
func revisionsOldestFirst(versions []fsm.Version) (revisions []uint64) {
	for _, v := range slices.Backward(versions) {
		revisions = append(revisions, v.Revision)
	}
	return revisions
}

func TestVersions_ContinueInLedger(t *testing.T) {
	t.Parallel()
	f, ledger, _ := newFixtureWithLedgers(t, fsm.StateVersion)
	all := putCheckoutVersions(f, 3)
	f.apply(fsm.Kill{Scope: dev, Key: "checkout"}) // these events are not versions
	f.apply(fsm.Unkill{Scope: dev, Key: "checkout"})
	all = append(all, putCheckoutVersions(f, 28)...)
	for name, c := range map[string]struct {
		before uint64
		limit  int
		want   []uint64
	}{
		"all":                    {0, 99, all},
		"within the state":       {0, 2, all[29:]},
		"before a revision":      {all[29], 2, all[27:29]},
		"state and ledger":       {0, 23, all[8:]},
		"across override events": {all[4], 3, all[1:4]},
	} {
		versions, err := f.Items.VersionPage(t.Context(), f.env(dev), model.ObjectFlag, "checkout", c.before, c.limit, false)
		require.NoError(t, err, name)
		require.Equal(t, c.want, revisionsOldestFirst(versions), name)
	}
	versions, err := newFixture(t).Audit.Versions(f.env(dev), model.ObjectFlag, "checkout", 0, 99)
	require.NoError(t, err)
	require.Equal(t, all[11:], revisionsOldestFirst(versions), "a server without a ledger has the last 20")

	ledger.err = errArchiveUnreadable
	_, err = f.Items.VersionPage(t.Context(), f.env(dev), model.ObjectFlag, "checkout", 0, 99, false)
	require.ErrorIs(t, err, errArchiveUnreadable)
	_, err = f.Items.Restore(t.Context(), f.request(f.admin), checkoutFlagRef, all[0])
	require.ErrorIs(t, err, errArchiveUnreadable)
	_, err = f.Items.Restore(t.Context(), f.request(f.admin), checkoutFlagRef, all[29])
	require.NoError(t, err, "the state has this version")
}

func TestVersions_OmitDeletedEnvironmentWithSameKey(t *testing.T) {
	t.Parallel()
	f, _, _ := newFixtureWithLedgers(t, fsm.StateVersion)
	qa := model.Scope{Tenant: dev.Tenant, Environment: "qa"}
	f.apply(fsm.CreateEnvironment{Tenant: qa.Tenant, Environment: "qa"})
	f.putFlags(qa, booleanFlag(t, "checkout"))
	f.apply(fsm.DeleteFlag{Scope: qa, Key: "checkout"})
	f.apply(fsm.DeleteEnvironment{Tenant: qa.Tenant, Environment: qa.Environment})
	f.apply(fsm.CreateEnvironment{Tenant: qa.Tenant, Environment: "qa"})
	versions, err := f.Audit.Versions(f.env(qa), model.ObjectFlag, "checkout", 0, 99)
	require.NoError(t, err)
	require.Empty(t, versions)
}

func TestVersionPage_LimitsBytes(t *testing.T) {
	t.Parallel()
	f, ledger, _ := newFixtureWithLedgers(t, fsm.StateVersion)
	all := putBetaVersions(f, 23)
	large := make([]byte, 16<<20)
	for i, row := range ledger.archived() {
		if row.Target == "segment/beta" {
			ledger.rows[i].Record = large
		}
	}
	for mayEndEarly, want := range map[bool][]uint64{true: all[1:], false: all} {
		versions, err := f.Items.VersionPage(t.Context(), f.env(dev), model.ObjectSegment, "beta", 0, 99, mayEndEarly)
		require.NoError(t, err)
		require.Equal(t, want, revisionsOldestFirst(versions), "mayEndEarly: %t", mayEndEarly)
	}
}

func TestVersion_MatchesRevisionAndKind(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	written := putCheckoutVersions(f, 1)[0]
	other := f.apply(fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "search")}).Revision
	deleted := f.apply(fsm.DeleteFlag{Scope: dev, Key: "checkout"}).Revision
	for name, c := range map[string]struct {
		kind     evaluator.Kind
		revision uint64
		rejected string
	}{
		"any kind":                {"", written, ""},
		"its kind":                {operations.KindOf(booleanFlag(t, "checkout")), written, ""},
		"the other kind":          {evaluator.KindConfig, written, "not found in environment dev"},
		"a deletion has no kind":  {evaluator.KindConfig, deleted, ""},
		"before the first":        {"", written - 1, "has no such version"},
		"a write of another flag": {"", other, "has no such version"},
	} {
		item := checkoutFlagRef
		item.Kind = c.kind
		v, err := f.Items.Version(f.env(dev), item, c.revision)
		if c.rejected != "" {
			requireRejected(t, err, model.KindNotFound, c.rejected)
			continue
		}
		require.NoError(t, err, name)
		require.Equal(t, c.revision, v.Revision, name)
	}
	config := checkoutFlagRef
	config.Kind = evaluator.KindConfig
	_, err := f.Items.Restore(t.Context(), f.request(f.admin), config, written)
	requireRejected(t, err, model.KindNotFound, "not found in environment dev")
	config.Scope.Environment = "missing"
	_, err = f.Items.Restore(t.Context(), f.request(f.admin), config, written)
	requireRejected(t, err, model.KindNotFound, "missing")
}

func TestRestore_ReadsArchivedVersions(t *testing.T) {
	t.Parallel()
	f, _, _ := newFixtureWithLedgers(t, fsm.StateVersion)
	flags := putCheckoutVersions(f, 1)
	deleted := f.apply(fsm.DeleteFlag{Scope: dev, Key: "checkout"}).Revision
	putCheckoutVersions(f, 22)
	segments := putBetaVersions(f, 22)
	for item, revision := range map[operations.ItemRef]uint64{checkoutFlagRef: flags[0], betaSegmentRef: segments[0]} {
		_, err := f.Items.Restore(t.Context(), f.request(f.admin), item, revision)
		require.NoError(t, err)
		old, err := f.Items.Version(f.env(dev), item, revision)
		require.NoError(t, err)
		now := f.env(dev).History(item.Object, item.Key)[0]
		require.Equal(t, string(old.Record), string(now.Record))
		require.Equal(t, string(item.Object)+".restore", now.Verb)
	}
	_, err := f.Items.Restore(t.Context(), f.request(f.admin), betaSegmentRef, segments[20])
	require.NoError(t, err)
	require.Equal(t, "segment.restore", f.env(dev).History(model.ObjectSegment, "beta")[0].Verb, "the state has this version")
	for _, revision := range []uint64{flags[0] - 1, deleted} {
		_, err := f.Items.Restore(t.Context(), f.request(f.admin), checkoutFlagRef, revision)
		requireRejected(t, err, model.KindNotFound, "flag.restore")
	}
}

func TestVersionPage_NamesChangeRequestOfArchivedVersion(t *testing.T) {
	t.Parallel()
	f, _, _ := newFixtureWithLedgers(t, fsm.StateVersion)
	opened := f.apply(
		fsm.OpenChange{Scope: dev, Title: "Create", Commands: []fsm.Command{fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "checkout")}}})
	id := changeOpenedAt(f, dev, opened.Revision)
	f.apply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionApply})
	putCheckoutVersions(f, 20)
	versions, err := f.Items.VersionPage(t.Context(), f.env(dev), model.ObjectFlag, "checkout", 0, 99, false)
	require.NoError(t, err)
	require.Nil(t, versions[19].Origin)
	require.NotNil(t, versions[20].Origin)
}
