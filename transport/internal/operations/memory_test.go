package operations_test

import (
	"cmp"
	"context"
	"fmt"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/limit"
)

// withMemoryLimit gives the server a memory limit. It briefly changes the limit of the process, so the test must not be parallel.
func withMemoryLimit(bytes int64) func(*operations.Config) {
	return func(cfg *operations.Config) {
		defer debug.SetMemoryLimit(debug.SetMemoryLimit(bytes))
		cfg.Memory = limit.NewMemory()
	}
}

// flagWithLargeEstimate returns a short definition whose estimate exceeds limit.SmallRequest, because estimates count commas.
func flagWithLargeEstimate(t *testing.T) *evaluator.Flag {
	var values []string
	for i := range 160 {
		values = append(values, strconv.Quote(fmt.Sprint(i, strings.Repeat(",", 200))))
	}
	return checkoutFlagWith(t, `"owner":"shop","enabled":true,"off":"off","default":{"variant":"on"},
		"rules":[{"id":"r","if":[{"attribute":"name","operator":"in","values":[`+strings.Join(values, ",")+`]}],"then":{"variant":"off"}}]`)
}

func TestMemory_FullServerRejectsLargeRequestsOnly(t *testing.T) {
	f, ledger, _ := newFixtureWithLedgers(t, fsm.StateVersion, withMemoryLimit(limit.SmallRequest))
	upload := operations.WithUploadClaim(t.Context(), f.cfg.Memory.Claim())
	requireTooLarge := func(_ any, err error) {
		t.Helper()
		requireRejected(t, err, apierror.KindTooLarge, phrase.MemoryNeeded)
	}

	requireTooLarge(f.Items.PutFlag(upload, f.request(f.admin), dev, flagWithLargeEstimate(t)))
	large, err := f.Items.PutFlag(t.Context(), f.request(f.admin), dev, flagWithLargeEstimate(t))
	require.NoError(t, err, "a request without an upload claim")
	_, err = f.Items.Kill(upload, f.request(f.admin), dev, operations.Selection{Keys: []string{"checkout"}}, "incident")
	require.NoError(t, err)
	disabled := flagWithLargeEstimate(t)
	disabled.Enabled = false
	_, err = f.Items.PutFlag(upload, f.request(f.admin), dev, disabled)
	require.NoError(t, err, "a disable is an urgent write, however large its flag")
	putCheckoutVersions(f, 21)
	requireTooLarge(f.History.DiffRevert(upload, f.admin.Actor, dev, fmt.Sprint(large.GetRevision())))

	require.NoError(t, operations.ReserveForSegment(upload, &hoistv1.Segment{Include: make([]string, 1000)}))
	requireTooLarge(nil, operations.ReserveForSegment(upload, &hoistv1.Segment{Exclude: make([]string, 30_000)}))

	for i := range ledger.archived() {
		ledger.rows[i].Record = nil
		if ledger.rows[i].Index == large.GetRevision() {
			ledger.rows[i].Record = make([]byte, 2<<20)
		}
	}
	requireTooLarge(f.Items.VersionPage(t.Context(), f.env(dev), model.ObjectFlag, "checkout", 0, 99, true))

	// The estimate for decoding counts commas, so this segment is cheap to send and expensive to decode.
	wide := &evaluator.Segment{Key: "wide"}
	for i := range 500 {
		wide.Include = append(wide.Include, fmt.Sprint(i, strings.Repeat(",", 200)))
	}
	batch := fsm.Batch{Scope: dev, Commands: []fsm.Command{fsm.PutSegment{Scope: dev, Segment: wide}}}
	f.apply(batch)
	requireTooLarge(f.Items.VersionPage(t.Context(), f.env(dev), model.ObjectSegment, "wide", 0, 1, true))
}

func TestResponseBudget_HoldsMemoryUntilRequestEnds(t *testing.T) {
	withLimit := withMemoryLimit(2 << 30)
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t, withLimit)
		halfOfLimit := func([]byte) int { return 1 << 30 }
		ctx, cancel := context.WithCancel(t.Context())
		first, second := f.NewResponseBudget(ctx), f.NewResponseBudget(t.Context())
		require.NoError(t, first.Reserve(halfOfLimit, nil, []byte("record")))
		requireRejected(t, second.Reserve(halfOfLimit, []byte("record")), model.KindOverloaded, "try again")

		cancel()
		synctest.Wait()
		require.ErrorIs(t, first.Reserve(halfOfLimit), context.Canceled)
		require.NoError(t, second.Reserve(halfOfLimit))
		require.NoError(t, newFixture(t).NewResponseBudget(ctx).Reserve(halfOfLimit, []byte("a"), []byte("b")), "without a limit")
	})
}

func TestShownSize_CountsNestedValues(t *testing.T) {
	t.Parallel()
	size := func(record string) int { return operations.ShownSize([]byte(record)) }
	require.Greater(t, size(`{"type":"object"}`), size(`{"type":"string"}`))
	require.Greater(t, size(strings.Repeat("[", 1001)), 5*size(strings.Repeat("[", 1000)))
}

func TestMemoryEstimate_GrowsWithWhatCommandWrites(t *testing.T) {
	t.Parallel()
	put, estimate := fsm.PutFlag{Scope: dev, Flag: flagWithLargeEstimate(t)}, operations.EstimateCommand
	for _, c := range []fsm.Command{
		fsm.Batch{Commands: []fsm.Command{put}},
		fsm.OpenChange{Commands: []fsm.Command{put}},
		fsm.EditChange{Commands: []fsm.Command{put}},
	} {
		require.Equal(t, estimate(put), estimate(c), "%T", c)
	}
	keys := slices.Repeat([]string{"key"}, 1000)
	require.InEpsilon(t, estimate(fsm.PutSegment{Segment: &evaluator.Segment{Key: "beta", Include: keys}}),
		estimate(fsm.EditMembers{Scope: dev, Key: "beta", Add: keys}), 0.01)
	require.Positive(t, estimate(fsm.DeleteFlag{Scope: dev, Key: "checkout"}))
}

// openPromotionToStaging opens a promotion, by default from dev, and returns its ID.
func openPromotionToStaging(f *fixture, c fsm.OpenPromotion) string {
	c.Scope, c.Source = staging, cmp.Or(c.Source, "dev")
	return changeOpenedAt(f, staging, f.apply(c).Revision)
}

// changeOpenedAt returns the ID of the change request or promotion that the write with a revision opened.
func changeOpenedAt(f *fixture, scope model.Scope, revision uint64) string {
	changes := f.env(scope).Changes()
	return changes[slices.IndexFunc(changes, func(c *fsm.Change) bool { return c.Created == revision })].ID
}

func TestMemoryEstimate_CopiesNoKeys(t *testing.T) {
	edit := fsm.EditMembers{Scope: dev, Key: "beta", Add: slices.Repeat([]string{"key"}, 1000)}
	require.LessOrEqual(t, testing.AllocsPerRun(10, func() { operations.EstimateCommand(edit) }), 2.0)
}
