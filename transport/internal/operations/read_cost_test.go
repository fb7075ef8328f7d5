package operations_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// countingLedger is a real archive that counts its searches, and the events that it returns.
type countingLedger struct {
	*archive.Archive
	searches, events int
}

func (l *countingLedger) Find(filter model.AuditFilter, before uint64, limit int) ([]model.Written, error) {
	found, err := l.Archive.Find(filter, before, limit)
	l.searches, l.events = l.searches+1, l.events+len(found)
	return found, err
}

func (l *countingLedger) Select(filters []model.AuditFilter, after uint64, bytes int) ([]model.Written, uint64, error) {
	found, scanned, err := l.Archive.Select(filters, after, bytes)
	l.events += len(found)
	return found, scanned, err
}

func (l *countingLedger) AuditEvents(after uint64, limit, bytes int) ([]model.Written, error) {
	found, err := l.Archive.AuditEvents(after, limit, bytes)
	l.events += len(found)
	return found, err
}

// newArchivedFixture returns a fixture whose audit log has what fill has written.
func newArchivedFixture(t *testing.T, fill func(*fixture)) (*fixture, *countingLedger) {
	files, err := archive.Open(t.TempDir())
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, files.Close()) })
	ledger := &countingLedger{Archive: files}
	var written *memoryLedger
	f := newFixture(t, func(cfg *operations.Config) {
		written = &memoryLedger{trail: cfg.Store.Trail(), newEvents: (*fsm.State).NewEvents, rows: cfg.Store.State().Written(0, 100)}
		cfg.Ledger = ledger
	})
	fill(f)
	require.NoError(t, files.Append(written.archived()))
	return f, ledger
}

// editFlags writes the flags flag-0, flag-1 and so on at once.
func (f *fixture) editFlags(count int, tag string) {
	batch := fsm.Batch{Scope: dev}
	for i := range count {
		batch.Commands = append(batch.Commands, fsm.PutFlag{Scope: dev, Flag: booleanFlag(f.t, fmt.Sprint("flag-", i), tag)})
	}
	f.apply(batch)
}

func (f *fixture) auditQuery(filter model.AuditFilter) *operations.AuditQuery {
	filter.Tenant = dev.Tenant
	query, err := f.Audit.Query(f.t.Context(), f.state(), f.admin, filter,
		operations.AuditOptions{IncludeReleases: true, WithEvidence: true})
	require.NoError(f.t, err)
	return query
}

// fillWithOtherFlags writes flag-0 as one of many flags, and starts rollouts of the others.
func fillWithOtherFlags(f *fixture) {
	f.editFlags(1500, "first")
	f.editFlags(1500, "second")
	for i := range 300 {
		key := fmt.Sprint("rolled-", i)
		f.putFlags(dev, flagServing(f.t, key, "off"))
		f.apply(canaryStart(f.t, dev, key))
	}
}

func TestAuditQuery_OfFlagReadsFewEventsOfOtherFlags(t *testing.T) {
	t.Parallel()
	f, ledger := newArchivedFixture(t, fillWithOtherFlags)
	for flag, count := range map[string]int{"flag-700": 2, "rolled-7": 2} {
		ledger.events = 0
		query := f.auditQuery(model.AuditFilter{Environment: "dev", Target: "flag/" + flag})
		events, err := query.Newest(t.Context(), 0, 50)
		require.NoError(t, err)
		require.Len(t, events, count, flag)
		for _, event := range events {
			_, err := query.Encode(event.Audit)
			require.NoError(t, err)
		}
		require.Less(t, ledger.events, 250, flag)
	}
}

func TestHistory_OfFlagReadsFewEventsOfOtherFlags(t *testing.T) {
	t.Parallel()
	var since string
	f, ledger := newArchivedFixture(t, func(f *fixture) {
		since = fmt.Sprint(f.state().Index())
		fillWithOtherFlags(f)
	})
	changes, err := f.History.Changes(t.Context(), f.admin, dev, &hoistv1.ResultChangesRequest{Since: since, Key: "flag-700"})
	require.NoError(t, err)
	require.Len(t, changes.GetFlags(), 1)
	require.Less(t, ledger.events, 50)

	ledger.events = 0
	_, err = f.History.Changes(t.Context(), f.admin, staging, &hoistv1.ResultChangesRequest{Since: since})
	require.NoError(t, err)
	require.Less(t, ledger.events, 50, "the writes are in another environment")
}

func TestAuditQuery_ExportReadsEachEventFewTimes(t *testing.T) {
	t.Parallel()
	const flags, writes, pageSize = 600, 30, 300
	f, ledger := newArchivedFixture(t, func(f *fixture) {
		for i := range writes { // more versions than the state keeps
			f.editFlags(flags, fmt.Sprint("version-", i))
		}
	})
	var after uint64
	for range 6 {
		query := f.auditQuery(model.AuditFilter{})
		events, scanned, err := query.After(t.Context(), after, pageSize)
		require.NoError(t, err)
		for _, event := range events {
			row, err := query.Encode(event)
			require.NoError(t, err)
			if write := (int(event.Seq) - 2) / flags; write > 0 { // the first event creates the token
				require.Equal(t, []string{fmt.Sprintf("tags version-%d → version-%d", write-1, write)}, row.GetEvidence().GetChanges())
			}
		}
		after = scanned
	}
	require.Less(t, ledger.events, 4*int(after))
	require.Less(t, ledger.searches, int(after)/50)
}

func TestChanges_ReviewAndApplyDoNotPayForPlansOfOtherFlags(t *testing.T) { // not parallel: it counts the allocations of the process
	allocations := func(plans int) uint64 {
		f := newFixture(t)
		for i := range plans {
			scheduled, requested := fmt.Sprint("scheduled-", i), fmt.Sprint("requested-", i)
			f.putFlags(dev, booleanFlag(t, scheduled), booleanFlag(t, requested))
			_, err := f.Schedules.Create(t.Context(), f.request(f.admin), dev,
				&operations.ScheduleRequest{Flag: scheduled, Action: "DISABLE", Start: "2100-01-01T00:00:00Z"})
			require.NoError(t, err)
			id := f.openChangeOf(dev, fsm.SetEnabled{Scope: dev, Key: requested})
			f.moveChange(f.caller("bob", model.RoleApprover), id, fsm.ChangeActionApprove)
			f.scheduleChangeAt(id, hoursAhead(100))
		}
		f.putFlags(dev, flagServing(t, "pay", "off"))
		id, approver := f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: flagServing(t, "pay", "on")}), f.caller("bob", model.RoleApprover)
		return countAllocations(func() {
			f.Changes.Review(t.Context(), f.viewChange(id, nil))
			f.moveChange(approver, id, fsm.ChangeActionApprove)
			f.Changes.Review(t.Context(), f.viewChange(id, nil))
			f.moveChange(f.admin, id, fsm.ChangeActionApply)
		})
	}
	const few, many, perPlan = 2, 42, 100 // a forecast or a dry run makes several hundred
	require.Less(t, allocations(many), allocations(few)+(many-few)*perPlan)
}

func TestPromotion_ValidationDoesNotPayForOldVersionsOfSource(t *testing.T) { // not parallel: it counts the allocations of the process
	allocations := func(versions int) uint64 {
		f := newFixture(t)
		apply := func(scope model.Scope, tag string) {
			batch := fsm.Batch{Scope: scope, Files: true}
			for i := range 20 {
				batch.Commands = append(batch.Commands, fsm.PutFlag{Scope: scope, Flag: booleanFlag(t, fmt.Sprint("flag-", i), tag)})
			}
			f.apply(batch)
		}
		for i := range versions {
			apply(dev, fmt.Sprint("old-", i))
		}
		apply(dev, "common")
		apply(staging, "common")
		apply(dev, "new")
		return countAllocations(func() {
			_, _, err := f.Changes.OpenPromotion(t.Context(), f.request(f.admin), &hoistv1.CreatePromotionRequest{
				SourceEnvironment: "dev", TargetEnvironment: "staging", PromotionType: "full", Validate: true})
			require.NoError(t, err)
		})
	}
	require.Less(t, allocations(17), allocations(1)*5/4)
}
