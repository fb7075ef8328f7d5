package operations_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

var errArchiveUnreadable = errors.New("the archive is unreadable")

// memoryLedger archives the events of a store. It catches up with the store whenever it is read.
type memoryLedger struct {
	trail     *fsm.Trail
	newEvents func(*fsm.State) []model.Written
	rows      []model.Written

	lag       int  // number of the newest events that are not archived yet
	advancing bool // each call of Head archives one of them
	pageSize  int  // most events that Rows returns; 0: the requested number
	err       error
	findings  []model.AuditFinding
	onFind    func(limit int) error
}

// newFixtureWithLedgers returns a fixture, its audit ledger and its rollout ledger.
func newFixtureWithLedgers(t *testing.T, version int, edits ...func(*operations.Config)) (f *fixture, audit, rollouts *memoryLedger) {
	f = newFixtureAtVersion(t, version, append(edits, func(cfg *operations.Config) {
		audit = &memoryLedger{trail: cfg.Store.Trail(), newEvents: (*fsm.State).NewEvents, rows: cfg.Store.State().Written(0, math.MaxInt)}
		rollouts = &memoryLedger{
			trail:     cfg.Store.Trail(),
			newEvents: func(s *fsm.State) []model.Written { return s.RolloutLog().NewEvents() },
		}
		cfg.Ledger, cfg.RolloutLedger = audit, rollouts
	})...)
	return f, audit, rollouts
}

func (l *memoryLedger) archived() []model.Written {
	for state, ok := l.trail.Advance(); ok; state, ok = l.trail.Advance() {
		l.rows = append(l.rows, l.newEvents(state)...)
	}
	return l.rows[:len(l.rows)-l.lag]
}

// stallAt makes the event with a sequence number the newest one that is archived.
func (l *memoryLedger) stallAt(seq int) {
	l.archived()
	l.lag, l.advancing = len(l.rows)-seq, false
}

func (l *memoryLedger) Head() (uint64, string) {
	rows := l.archived()
	if l.advancing && l.lag > 0 {
		l.lag--
	}
	if len(rows) == 0 {
		return 0, ""
	}
	return rows[len(rows)-1].Seq, rows[len(rows)-1].Hash
}

func (l *memoryLedger) Find(filter model.AuditFilter, before uint64, limit int) (found []model.Written, err error) {
	if l.onFind != nil {
		if err := l.onFind(limit); err != nil {
			return nil, err
		}
	}
	rows := l.archived()
	for i := len(rows) - 1; i >= 0 && len(found) < limit; i-- {
		if (before == 0 || rows[i].Seq < before) && filter.Matches(&rows[i].Audit) {
			if found = append(found, rows[i]); filter.Bare {
				found[len(found)-1].Record = nil
			}
		}
	}
	return found, l.err
}

// Select makes no progress, so that the caller continues with AuditEvents.
func (*memoryLedger) Select(_ []model.AuditFilter, after uint64, _ int) ([]model.Written, uint64, error) {
	return nil, after, nil
}

func (l *memoryLedger) AuditEvents(after uint64, limit, _ int) ([]model.Written, error) {
	rows := l.archived()[after:]
	return rows[:min(len(rows), cmp.Or(l.pageSize, limit))], l.err
}

func (l *memoryLedger) Verify() (model.AuditReport, error) {
	report := model.AuditReport{Findings: l.findings}
	if rows := l.archived(); len(rows) > 0 {
		last := rows[len(rows)-1]
		report.Events, report.First, report.Last, report.Hash = uint64(len(rows)), rows[0].Seq, last.Seq, last.Hash
	}
	return report, l.err
}

func contextCanceledNow(t *testing.T) context.Context {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	return ctx
}

// contextWithSecondLeft returns a context that ends before a ledger counts as stalled.
func contextWithSecondLeft(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	t.Cleanup(cancel)
	return ctx
}

func newestSequenceNumbers(f *fixture, filter model.AuditFilter, before uint64, limit int) (seqs []uint64, err error) {
	rows, err := f.Audit.NewestEvents(f.t.Context(), f.state(), filter, before, limit)
	for _, row := range rows {
		require.Nil(f.t, row.Record)
		seqs = append(seqs, row.Seq)
	}
	return seqs, err
}

func sequenceNumbersAfter(f *fixture, filter model.AuditFilter, after uint64, limit int) (seqs []uint64, scanned uint64, err error) {
	rows, scanned, err := f.Audit.EventsAfter(f.t.Context(), f.state(), filter.Matches, after, limit)
	for _, row := range rows {
		seqs = append(seqs, row.Seq)
	}
	return seqs, scanned, err
}

func TestAuditLog_PagesAreIndependentOfLedgerLag(t *testing.T) {
	t.Parallel()
	archived, ledger, _ := newFixtureWithLedgers(t, fsm.StateVersion)
	plain := newFixture(t)
	n, _ := plain.state().AuditHead()
	for _, key := range []string{"a1", "b2", "a3", "b4", "a5", "b6"} {
		archived.putFlags(dev, booleanFlag(t, key))
		plain.putFlags(dev, booleanFlag(t, key))
	}
	check := func(f *fixture) {
		filter := model.AuditFilter{Tenant: dev.Tenant, Environment: "dev", KeyPattern: "a*"}
		for _, c := range []struct {
			before uint64
			limit  int
			want   []uint64
		}{
			{0, 9, []uint64{n + 5, n + 3, n + 1}},
			{0, 2, []uint64{n + 5, n + 3}},
			{n + 5, 1, []uint64{n + 3}},
			{n + 1, 9, nil},
			{1, 9, nil},
		} {
			seqs, err := newestSequenceNumbers(f, filter, c.before, c.limit)
			require.NoError(t, err)
			require.Equal(t, c.want, seqs, "lag %d, %+v", ledger.lag, c)
		}
		for _, c := range []struct {
			after, scanned uint64
			limit          int
			want           []uint64
		}{{0, n + 6, 9, []uint64{n + 1, n + 3, n + 5}}, {0, n + 3, 2, []uint64{n + 1, n + 3}}, {n + 3, n + 6, 9, []uint64{n + 5}}} {
			seqs, scanned, err := sequenceNumbersAfter(f, filter, c.after, c.limit)
			require.NoError(t, err)
			require.Equal(t, c.want, seqs, "lag %d, %+v", ledger.lag, c)
			require.Equal(t, c.scanned, scanned, "lag %d, %+v", ledger.lag, c)
		}
		report, err := f.Audit.Verify(t.Context(), f.state())
		require.NoError(t, err)
		_, hash := f.state().AuditHead()
		require.Equal(t, model.AuditReport{Events: n + 6, First: 1, Last: n + 6, Hash: hash}, report)
	}
	check(plain)
	for _, head := range []uint64{0, n + 2, n + 4, n + 6} {
		ledger.stallAt(int(head))
		check(archived)
	}

	ledger.pageSize = 2
	seqs, scanned, err := sequenceNumbersAfter(archived, model.AuditFilter{Tenant: dev.Tenant}, n, 9)
	require.NoError(t, err)
	require.Equal(t, []uint64{n + 1, n + 2}, seqs, "a query ends with the part of the ledger that it may scan")
	require.Equal(t, n+2, scanned)

	ledger.err = errArchiveUnreadable
	_, _, err = sequenceNumbersAfter(archived, model.AuditFilter{}, 0, 9)
	require.ErrorIs(t, err, errArchiveUnreadable)
	_, err = archived.Audit.Verify(t.Context(), archived.state())
	require.ErrorIs(t, err, errArchiveUnreadable)
	_, err = newestSequenceNumbers(archived, model.AuditFilter{}, 1, 9)
	require.NoError(t, err, "no event precedes the first")
	ledger.lag = 2
	seqs, err = newestSequenceNumbers(archived, model.AuditFilter{Tenant: dev.Tenant}, 0, 2)
	require.NoError(t, err, "the state has the whole page")
	require.Equal(t, []uint64{n + 6, n + 5}, seqs)
}

func TestAuditLog_OmittedEventsDoNotCountTowardsLimit(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	n, _ := f.state().AuditHead()
	for i := range 9 {
		f.putFlags(dev, booleanFlag(t, fmt.Sprint("flag", i)))
	}
	isOmitted := func(row model.Audit) bool { return row.Seq <= n || row.Seq > n+4 }
	for limit, want := range map[int][]uint64{2: {n + 4, n + 3}, 3: {n + 4, n + 3, n + 2}, 5: {n + 4, n + 3, n + 2, n + 1}} {
		rows, err := f.Audit.NewestEventsExcept(t.Context(), f.state(), model.AuditFilter{Tenant: dev.Tenant}, 0, limit, isOmitted)
		require.NoError(t, err)
		var seqs []uint64
		for _, row := range rows {
			seqs = append(seqs, row.Seq)
		}
		require.Equal(t, want, seqs, "limit %d", limit)
	}
}

// The scenarios share one state, because it takes more than 8,192 events until the state drops any.
func TestAuditLog_WaitsForEventsThatStateHasDropped(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, ledger, _ := newFixtureWithLedgers(t, fsm.StateVersion)
		f.applyAs(f.caller("editor", model.RoleEditor).Actor, fsm.PutFlag{Scope: dev, Flag: booleanFlag(t, "early")})
		early, _ := f.state().AuditHead()
		activeAt := time.Now()
		f.caller("Editor", model.RoleViewer)
		time.Sleep(time.Minute)
		batch := fsm.Batch{Scope: dev}
		for i := range 8192 {
			batch.Commands = append(batch.Commands, fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "s" + strconv.Itoa(i)}})
		}
		f.apply(batch)
		filter := model.AuditFilter{Tenant: dev.Tenant, Target: "flag/early"}
		catchUpFromStart := func() {
			ledger.stallAt(0)
			ledger.advancing = true
		}

		catchUpFromStart()
		seqs, err := newestSequenceNumbers(f, filter, 0, 9)
		require.NoError(t, err)
		require.Equal(t, []uint64{early}, seqs)
		catchUpFromStart()
		seqs, _, err = sequenceNumbersAfter(f, filter, 0, 1)
		require.NoError(t, err)
		require.Equal(t, []uint64{early}, seqs)
		catchUpFromStart()
		members, err := f.Members.List(t.Context(), f.state(), dev.Tenant, false)
		require.NoError(t, err)
		require.Nil(t, members.GetMembers()[0].GetLastActivity(), "admin has written nothing")
		require.Equal(t, activeAt.UTC(), members.GetMembers()[1].GetLastActivity().AsTime(), "under an earlier spelling of the name")
		ledger.err = errArchiveUnreadable
		_, err = f.Members.List(t.Context(), f.state(), dev.Tenant, false)
		require.ErrorIs(t, err, errArchiveUnreadable)
		ledger.err = nil

		ledger.stallAt(1)
		began := time.Now()
		_, err = newestSequenceNumbers(f, filter, 0, 9)
		requireRejected(t, err, model.KindBehind, "has archived audit events up to 1,")
		require.Equal(t, 2*time.Second, time.Since(began))
		_, _, err = sequenceNumbersAfter(f, filter, 0, 9)
		requireRejected(t, err, model.KindBehind, "has archived audit events up to 1,")
		_, err = f.Members.List(t.Context(), f.state(), dev.Tenant, false)
		requireRejected(t, err, model.KindBehind, "has archived audit events up to 1,")
		_, err = f.Audit.Verify(contextWithSecondLeft(t), f.state())
		require.ErrorIs(t, err, context.DeadlineExceeded)
		report, err := f.Audit.Verify(t.Context(), f.state())
		require.NoError(t, err)
		require.Equal(t, []model.AuditFinding{{Seq: 2, Where: "files", Why: fmt.Sprintf("events 2 to %d are missing", early+1)}},
			report.Findings)

		withoutLedger := newFixture(t)
		rows, err := withoutLedger.Audit.NewestEvents(t.Context(), f.state(), filter, 0, 9)
		require.NoError(t, err)
		require.Empty(t, rows)
		members, err = withoutLedger.Members.List(t.Context(), f.state(), dev.Tenant, false)
		require.NoError(t, err)
		require.Nil(t, members.GetMembers()[1].GetLastActivity(), "a server without a ledger")
	})
}

func TestAuditLog_VerifyReportsDivergedLedger(t *testing.T) {
	t.Parallel()
	f, ledger, _ := newFixtureWithLedgers(t, fsm.StateVersion)
	rows := ledger.archived()
	rows[len(rows)-1].Hash = strings.Repeat("0", 64)
	report, err := f.Audit.Verify(t.Context(), f.state())
	require.NoError(t, err)
	require.Len(t, report.Findings, 1)
	require.EqualValues(t, len(rows), report.Findings[0].Seq)
	require.Contains(t, report.Findings[0].Why, "audit files have a different event")
}

func TestAuditLog_VerifyReportsAlteredEventInState(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "checkout"))
	var saved bytes.Buffer
	require.NoError(t, f.state().Save(&saved))
	altered := bytes.Replace(saved.Bytes()[:saved.Len()-crc32.Size], []byte("flag/checkout"), []byte("flag/checkoff"), 1)
	altered = binary.LittleEndian.AppendUint32(altered, crc32.Checksum(altered, crc32.MakeTable(crc32.Castagnoli)))
	require.NoError(t, f.cfg.Store.Load(bytes.NewReader(altered)))

	report, err := f.Audit.Verify(t.Context(), f.state())
	require.NoError(t, err)
	require.Len(t, report.Findings, 1)
	require.Equal(t, "state", report.Findings[0].Where)
	require.EqualValues(t, 1, report.Findings[0].Seq)
	require.Contains(t, report.Findings[0].Why, "was altered")
}

func TestAuditLog_VerifyCoversRolloutLedger(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, _, ledger := newFixtureWithLedgers(t, fsm.StateVersion)
		id := startCheckoutRollout(f)
		pauseAndResumeRollout(f, id, 130) // the state keeps 256 events
		oldest := f.state().RolloutLog().Audit(0, 1)[0].Seq
		ledger.findings = []model.AuditFinding{{Seq: 1, Where: "a file", Why: "damaged"}}
		ledger.stallAt(0)
		ledger.advancing = true
		report, err := f.Audit.Verify(t.Context(), f.state())
		require.NoError(t, err)
		require.Equal(t, ledger.findings, report.Findings)

		ledger.findings = nil
		ledger.stallAt(1)
		_, err = f.Audit.Verify(contextWithSecondLeft(t), f.state())
		require.ErrorIs(t, err, context.DeadlineExceeded)

		var second error
		go func() {
			time.Sleep(time.Millisecond)
			_, second = f.Audit.Verify(contextCanceledNow(t), fsm.NewStore().State())
		}()
		report, err = f.Audit.Verify(t.Context(), f.state())
		require.NoError(t, err)
		require.Equal(t,
			[]model.AuditFinding{{Seq: 2, Where: "files of rollouts", Why: fmt.Sprintf("events 2 to %d are missing", oldest-1)}},
			report.Findings)
		synctest.Wait()
		require.ErrorIs(t, second, context.Canceled, "one verification runs at a time")
	})
}
