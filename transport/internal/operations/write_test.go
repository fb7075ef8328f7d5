package operations_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/source"
)

func TestWrite_AppliesOnceAtEveryLiveVersion(t *testing.T) {
	t.Parallel()
	for version := fsm.OldestLiveVersion; version <= fsm.StateVersion; version++ {
		f := newFixtureAtVersion(t, version)
		require.Equal(t, version, f.state().ClusterVersion())
		f.putFlags(dev, booleanFlag(t, "other"))
		put := func(role model.Role) (*hoistv1.Receipt, error) {
			req := f.request(f.caller(string(role), role), &hoistv1.WriteOptions{RequestId: "first"})
			return f.Items.PutFlag(t.Context(), req, dev, booleanFlag(t, "pay"))
		}
		_, err := put(model.RoleViewer)
		requireRejected(t, err, model.KindDenied, "")
		receipt, err := put(model.RoleEditor)
		require.NoError(t, err)
		require.True(t, receipt.GetChanged())
		require.Len(t, f.env(dev).Flags(), 2)
	}
}

func TestWrite_RequiresTokenUnlessAuthenticationIsOff(t *testing.T) {
	t.Parallel()
	anonymous := auth.Caller{Tenant: fsm.DefaultTenant, Actor: model.Actor{Kind: model.ActorAnonymous}}
	f := newFixture(t)
	_, err := f.Items.PutFlag(t.Context(), f.request(anonymous), dev, booleanFlag(t, "pay"))
	requireRejected(t, err, apierror.KindNoToken, "requires a token")
	require.Empty(t, f.node.proposals)
	f.cfg.Auth.NoAuth = true
	require.True(t, f.accepted(f.Items.PutFlag(t.Context(), f.request(anonymous), dev, booleanFlag(t, "pay"))).GetChanged())
}

func TestWrite_ValidatesRequestID(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, id := range []string{strings.Repeat("x", 65), "line\nbreak"} {
		_, err := f.tryPut(dev, booleanFlag(t, "pay"), &writeOptions{RequestId: id})
		requireRejected(t, err, model.KindMalformed, "write.requestId")
	}
	longest := strings.Repeat("x", 64)
	require.Equal(t, longest, f.mustPut(dev, booleanFlag(t, "pay"), &writeOptions{RequestId: longest}).GetRequestId())
	require.Len(t, f.mustPut(dev, booleanFlag(t, "pay")).GetRequestId(), 36, "the server generates a UUID")
}

func TestWrite_ReplaysRetryWithoutQuorum(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	toggle := func(dryRun bool) *hoistv1.Receipt {
		req := f.request(f.admin, &writeOptions{RequestId: "toggle", Comment: "two\nlines", DryRun: dryRun})
		return f.accepted(f.Items.SetEnabled(t.Context(), req, flagRef(dev, "pay"), nil))
	}
	first := toggle(false)
	requireLines(t, 1, first.GetWarnings(), "text changed")
	require.NotNil(t, first.GetEffect())

	f.node.readIndex = func() error { return &model.Error{Kind: model.KindNoQuorum} }
	retry := toggle(false)
	require.True(t, retry.GetReplayed())
	require.Equal(t, first.GetRevision(), retry.GetRevision())
	require.Empty(t, retry.GetWarnings())
	require.Nil(t, retry.GetEffect())
	require.Len(t, f.node.proposals, 1)
	require.False(t, f.storedFlag(dev, "pay").Enabled)
}

func TestWrite_ReplaysFirstAttemptThatArrivesWhileCatchingUp(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	toggle := func() *hoistv1.Receipt {
		return f.accepted(f.Items.SetEnabled(t.Context(), f.request(f.admin, &writeOptions{RequestId: "toggle"}), flagRef(dev, "pay"), nil))
	}
	f.node.readIndex = func() error {
		f.node.readIndex = nil
		toggle()
		return nil
	}
	require.True(t, toggle().GetReplayed())
	require.Len(t, f.node.proposals, 1)
}

func TestWrite_CatchesUpBeforeReadingState(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "other")})
	f.node.readIndex = func() error { return &model.Error{Kind: model.KindNoQuorum, Detail: "no leader"} }
	for name, options := range map[string]*writeOptions{
		"dry run": {DryRun: true}, "new change request": {ChangeTitle: "launch"}, "existing change request": {ChangeId: id},
	} {
		_, err := f.tryPut(dev, booleanFlag(t, "pay"), options)
		require.ErrorContains(t, err, "no leader", name)
	}
	_, err := f.Items.SetEnabled(t.Context(), f.request(f.admin), flagRef(dev, "pay"), nil)
	requireRejected(t, err, model.KindNoQuorum, "no leader")
	require.Empty(t, f.node.proposals)
	f.mustPut(dev, booleanFlag(t, "pay")) // a plain write reads no state

	f.node.readIndex = func() error { return &model.Error{Kind: model.KindBehind} }
	_, err = f.tryPut(dev, booleanFlag(t, "pay"), &writeOptions{DryRun: true})
	requireRejected(t, err, apierror.KindNotReady, "nothing was written")
}

// restartedSource is a server that cannot catch up with its cluster.
type restartedSource struct {
	source.Source
	behind bool
}

func (s *restartedSource) Behind() bool  { return s.behind }
func (*restartedSource) Waiting() string { return "waiting for server s2" }
func (*restartedSource) CaughtUp(context.Context) error {
	return source.NotReadyError("still catching up")
}

func TestWrite_ExplainsWhyServerIsNotReady(t *testing.T) {
	t.Parallel()
	from := &restartedSource{}
	f := newFixture(t, func(cfg *operations.Config) { from.Source, cfg.Source = cfg.Source, from })
	noQuorum := &model.Error{Kind: model.KindNoQuorum, Detail: "no leader"}
	f.node.beforePropose = func(*fsm.Proposal) error { return noQuorum }
	_, err := f.tryPut(dev, booleanFlag(t, "pay"))
	requireRejected(t, err, model.KindNoQuorum, "no leader")

	from.behind = true
	_, err = f.tryPut(dev, booleanFlag(t, "pay"), &writeOptions{DryRun: true})
	requireRejected(t, err, apierror.KindNotReady, "")

	// A server that has never joined a cluster reports what it is waiting for.
	cfg := f.cfg
	cfg.Store, f.node.readIndex = fsm.NewStore(), func() error { return noQuorum }
	for _, dryRun := range []bool{false, true} {
		_, err = operations.New(
			cfg).Items.PutFlag(t.Context(), f.request(f.admin, &writeOptions{DryRun: dryRun}), dev, booleanFlag(t, "pay"))
		requireRejected(t, err, apierror.KindNotReady, "waiting for server s2")
	}
}

func TestWrite_StoresRejectionForRetries(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		options *writeOptions
		stored  bool
	}{
		"with a request ID":         {&writeOptions{RequestId: "toggle"}, true},
		"with an expected revision": {&writeOptions{RequestId: "toggle", ExpectedRevision: new(uint64(0))}, true},
		"without a request ID":      {&writeOptions{}, false},
		"in a dry run":              {&writeOptions{RequestId: "toggle", DryRun: true}, false},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			_, err := f.Items.SetEnabled(t.Context(), f.request(f.admin, tc.options), flagRef(dev, "pay"), nil)
			requireRejected(t, err, model.KindNotFound, "not found in environment dev")
			require.Equal(t, tc.stored, len(f.node.proposals) == 1)
			f.putFlags(dev, booleanFlag(t, "pay"))
			_, err = f.Items.SetEnabled(t.Context(), f.request(f.admin, tc.options), flagRef(dev, "pay"), nil)
			require.Equal(t, tc.stored, err != nil, "%v", err)
		})
	}
}

func TestWrite_DoesNotStoreTransientOrPermissionErrors(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, cause := range []error{context.Canceled, &model.Error{Kind: model.KindDenied}} {
		find := func(*fsm.State, auth.Caller, string) (*fsm.Environment, *fsm.Change, error) { return nil, nil, cause }
		_, err := f.Changes.Transition(t.Context(), f.request(f.admin, &writeOptions{RequestId: "move"}), find, fsm.TransitionChange{})
		require.ErrorIs(t, err, cause)
		require.Empty(t, f.node.proposals)
	}
}

func TestWrite_DryRunStoresNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	receipt := f.mustPut(dev, booleanFlag(t, "pay"), &writeOptions{DryRun: true})
	require.True(t, receipt.GetDryRun())
	require.True(t, receipt.GetChanged())
	require.Contains(t, receipt.GetEffect().GetSummary(), "New flag")
	require.Empty(t, f.node.proposals)
	require.Nil(t, f.Items.After(flagRef(dev, "pay"), receipt).Environment)

	f.mustPut(dev, booleanFlag(t, "pay"), &writeOptions{RequestId: "put"})
	require.True(t, f.mustPut(dev, booleanFlag(t, "pay"), &writeOptions{RequestId: "put", DryRun: true}).GetDryRun())
}

func TestWrite_RejectsRevisionThatProtectsNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	set := func(expected *uint64) error {
		req := f.request(f.admin, &writeOptions{ExpectedRevision: expected})
		_, err := f.Environments.SetPolicy(t.Context(), req, dev, model.Policy{MaxStep: new(50_000)}, false, nil)
		return err
	}
	require.NoError(t, set(nil))
	require.ErrorContains(t, set(new(f.env(dev).Revision())), "--if-policy")
}

func TestNewMessageRequest_IdentifiesWriteByContent(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	edit := func(tag, comment string) (*hoistv1.FlagReceipt, error) {
		r := &hoistv1.EditTagsRequest{Keys: []string{"pay"}, Add: []string{tag}, Write: &writeOptions{RequestId: "tags", Comment: comment}}
		req, err := operations.NewMessageRequest(f.admin, "EditTags", r)
		require.NoError(t, err)
		return f.Items.EditTags(t.Context(), req, r)
	}
	_, err := edit("shop", "first attempt")
	require.NoError(t, err)
	require.Equal(t, "first attempt", f.node.proposals[0].Comment)
	retry, err := edit("shop", "second attempt")
	require.NoError(t, err)
	require.True(t, retry.GetReceipt().GetReplayed())
	_, err = edit("search", "first attempt")
	requireRejected(t, err, model.KindRequestReused, "")
}

func TestWrite_RetriesInterruptedLargeWriteAfterUpgrade(t *testing.T) {
	t.Parallel()
	f := newFixtureAtVersion(t, fsm.OldestLiveVersion)
	segment := segmentOfKeys("large")
	for i := range 1000 {
		segment.Include = append(segment.Include, fmt.Sprintf("%0200d", i))
	}
	put := func() (*hoistv1.Receipt, error) {
		return f.Items.PutSegment(t.Context(), f.request(f.admin, &writeOptions{RequestId: "large"}), dev, segment)
	}
	f.node.beforePropose = func(p *fsm.Proposal) error {
		if p.RequestID == "large" { // the last part
			return &model.Error{Kind: model.KindNoQuorum}
		}
		return nil
	}
	_, err := put()
	requireRejected(t, err, model.KindNoQuorum, "")
	require.NotEmpty(t, f.node.proposals)
	f.node.beforePropose = nil
	f.applyAsSystem(fsm.RaiseVersion{Version: fsm.StateVersion})
	f.accepted(put())
	record, _ := f.env(dev).Segment("large")
	require.Len(t, record.Segment().Include, 1000)
}

func TestWrite_WarnsOfUndoThatBypassesKill(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	independent := f.mustPut(dev, booleanFlag(t, "pay")).GetRevision()
	f.putFlags(dev, booleanFlag(t, "base"), flagWithPrerequisite(t, "pay", "base"))
	f.apply(fsm.Kill{Scope: dev, Key: "base", Reason: "incident"})
	_, err := f.Items.Restore(t.Context(), f.request(f.admin), flagRef(dev, "pay"), independent)
	require.ErrorContains(t, err, "write.confirmed")
	receipt := f.accepted(
		f.Items.Restore(t.Context(), f.request(f.admin, &writeOptions{Confirmed: true}), flagRef(dev, "pay"), independent),
	)
	requireLines(t, 1, linesWith(receipt.GetWarnings(), "base"), "kill")
}
