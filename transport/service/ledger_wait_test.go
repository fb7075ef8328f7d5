package service_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// laggingLedger reveals its events from a start time on, at a rate that takes longer than the limit for a stalled ledger.
type laggingLedger struct {
	all   []model.Written
	start time.Time
}

func (l *laggingLedger) visibleLedger() *memoryLedger {
	const eventsPerSecond = 100
	return &memoryLedger{l.all[:min(len(l.all), max(0, int(time.Since(l.start).Seconds()*eventsPerSecond)))]}
}

func (l *laggingLedger) Head() (uint64, string)             { return l.visibleLedger().Head() }
func (l *laggingLedger) Verify() (model.AuditReport, error) { return l.visibleLedger().Verify() }

func (l *laggingLedger) Find(want model.AuditFilter, before uint64, limit int) ([]model.Written, error) {
	return l.visibleLedger().Find(want, before, limit)
}

// Select makes no progress, so that the caller continues with AuditEvents.
func (*laggingLedger) Select(_ []model.AuditFilter, after uint64, _ int) ([]model.Written, uint64, error) {
	return nil, after, nil
}

func (l *laggingLedger) AuditEvents(after uint64, limit, bytes int) ([]model.Written, error) {
	return l.visibleLedger().AuditEvents(after, limit, bytes)
}

// writeMoreEventsThanKept creates the configs c-0, c-1 and so on, and returns all audit events. The state drops the first 400 or more.
func writeMoreEventsThanKept(t *testing.T, n *apitest.Node) []model.Written {
	var ledger memoryLedger
	for from := 0; from < 8600; from += 860 {
		batch := fsm.Batch{Scope: model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}}
		for i := range 860 {
			batch.Commands = append(batch.Commands, fsm.PutFlag{Scope: batch.Scope, Flag: &evaluator.Flag{Key: fmt.Sprint("c-", from+i),
				Kind: evaluator.KindConfig, Type: evaluator.TypeBoolean, Value: new(evaluator.Bool(true))}})
		}
		n.Write(t, batch)
		ledger.copyEventsFrom(n)
	}
	return ledger.events
}

func TestAudit_WaitsForEventsThatAreNotArchivedYet(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewNode(t)
		ledger := &laggingLedger{all: writeMoreEventsThanKept(t, n)}
		web, _, stop := apitest.StartInMemoryServer(t, n, func(c *transport.Config) { c.Ledger = ledger })
		defer stop()
		audit := hoistv1connect.NewAuditServiceClient(web, "http://localhost")
		oldest := &hoistv1.ListAuditRequest{Limit: 1}
		dropped := &hoistv1.ListAuditRequest{Newest: true, Filter: &hoistv1.AuditFilter{Target: "flag/c-350"}}

		for target, request := range map[string]*hoistv1.ListAuditRequest{ledger.all[0].Target: oldest, "flag/c-350": dropped} {
			ledger.start = time.Now().Add(time.Second)
			list, err := audit.List(t.Context(), request)
			require.NoError(t, err)
			require.Len(t, list.GetRows(), 1)
			require.Equal(t, target, list.GetRows()[0].GetTarget())
		}
		ledger.start = time.Now().Add(time.Second)
		report, err := audit.Verify(t.Context(), &hoistv1.VerifyAuditRequest{})
		require.NoError(t, err)
		require.Empty(t, report.GetFindings())

		ledger.start = time.Now().Add(time.Hour) // it stalls
		for _, request := range []*hoistv1.ListAuditRequest{oldest, dropped} {
			_, err = audit.List(t.Context(), request)
			require.Equal(t, "BEHIND", client.Info(err).GetCode(), err)
		}
		newest, err := audit.List(t.Context(), &hoistv1.ListAuditRequest{Newest: true, Limit: 10})
		require.NoError(t, err, "the state is enough for the newest events")
		require.Len(t, newest.GetRows(), 10)
		report, err = audit.Verify(t.Context(), &hoistv1.VerifyAuditRequest{})
		require.NoError(t, err)
		require.NotEmpty(t, report.GetFindings())
	})
}
