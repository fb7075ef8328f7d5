package demo

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// lineLog collects the lines that the board would show.
type lineLog []string

func (l *lineLog) logf(format string, args ...any) { *l = append(*l, fmt.Sprintf(format, args...)) }

func TestSimulatedApprover_ApprovesOnlyVisitorRequests_Long(t *testing.T) {
	r := startDemoWithShopAndChecks(t)
	var log lineLog
	approver := &simulatedApprover{node: r.shop.nodes[approvers], logf: log.logf}
	listOpen := func() []string {
		return strings.Fields(mustRun(t, "change", "list", "--open", "-e", production, "-o", "name"))
	}
	sample := listOpen()[0]
	requireApproval := func(noun, id, pending, apply string) {
		t.Helper()
		require.NoError(t, approver.poll(t.Context()))
		require.Contains(t, mustRun(t, noun, "get", id), pending, "the first poll only notices the request")
		require.NoError(t, approver.poll(t.Context()))
		require.Contains(t, mustRun(t, noun, "get", id, "-o", "json"), approvalComment)
		require.NoError(t, approver.poll(t.Context()))
		require.Equal(t, lineLog{"simulated approval of " + id}, log)
		log = nil
		mustRun(t, noun, apply, id)
	}

	mustRun(t, "flag", "disable", "product-recommendations", "-e", production, "--change", "Reduce the load")
	requireApproval("change", listOpen()[0], "PENDING", "apply")

	// The web UI writes with a session of the visitor's token.
	session, err := dialServer(t, r.children[0].HTTP).Node.Sessions.Open(t.Context(), &hoistv1.OpenSessionRequest{Seed: command.NewSeed()})
	require.NoError(t, err)
	hoisttest.UseToken(t, session.GetSecret())
	mustRun(t, "flag", "kill", "pay-by-invoice", "-e", production, "--reason", "test")
	mustRun(t, "flag", "unkill", "pay-by-invoice", "-e", production, "--change", "The incident is over")
	requireApproval("change", listOpen()[0], "PENDING", "apply")

	mustRun(t, "promotion", "create", "--from", "staging", "--to", production, "--flag", "parcel-lockers", "--validate")
	requireApproval("promotion", strings.TrimSpace(mustRun(t, "promotion", "list", "-o", "name")), "VALIDATED", "execute")

	require.Equal(t, []string{sample}, listOpen())
	require.Contains(t, mustRun(t, "change", "get", sample), "PENDING")
}

func TestRolloutStatus_ReportsLatestEvent_Long(t *testing.T) {
	r := startDemoWithShopAndChecks(t)
	var log lineLog
	status := &rolloutStatus{flag: longRolloutFlag, node: r.shop.admin, logf: log.logf}
	requireEvent := func(pattern string) {
		t.Helper()
		log = nil
		require.NoError(t, status.poll(t.Context()))
		require.NoError(t, status.poll(t.Context()))
		require.Len(t, log, 1)
		require.Regexp(t, "(?i)^rollout one-page-checkout: .*"+pattern, log[0])
	}
	awaitFirstHold := func() {
		hoisttest.WaitFor(t, "the first hold", func() bool {
			listed, err := r.shop.admin.Rollouts.List(t.Context(),
				&hoistv1.ListRolloutsRequest{Environment: production, Flag: longRolloutFlag, Live: true})
			require.NoError(t, err)
			return listed.GetRollouts()[0].GetHoldEnd() != nil
		})
	}
	id := strings.TrimSpace(mustRun(t, "rollout", "list", "--live", "-e", production, "-o", "name"))
	awaitFirstHold()
	requireEvent("5 ?%")
	mustRun(t, "rollout", "abort", id, "-e", production)
	requireEvent("abort")
	mustRun(t, "rollout", "retry", id, "-e", production)
	awaitFirstHold()
	requireEvent("5 ?%")
	mustRun(t, "rollout", "abort", id, "-e", production)
	requireEvent("abort")
	mustRun(t, "rollout", "dismiss", id, "-e", production)
	mustRun(t, "rollout", "start", longRolloutFlag, "--template", "standard", "--variant", "on", "--yes", "-e", production)
	awaitFirstHold()
	requireEvent("5 ?%")
}

func TestPollUntilDone_LogsRepeatedErrorOnce_Long(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rejected, outage := errors.New("rejected"), connect.NewError(connect.CodeUnavailable, errors.New("no leader"))
		results := []error{outage, rejected, rejected, nil, rejected, context.Canceled}
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var log lineLog
		pollUntilDone(ctx, time.Second, func(context.Context) error {
			err := results[0]
			if results = results[1:]; len(results) == 0 {
				cancel()
			}
			return err
		}, log.logf)
		require.Equal(t, lineLog{"rejected", "rejected"}, log)
	})
}

func TestStartCluster_SharesSecretsKey_Long(t *testing.T) {
	isolateConfig(t)
	dir := t.TempDir()
	children, err := processes.New(dir, processes.ClusterSize)
	require.NoError(t, err)
	for _, c := range children {
		t.Cleanup(func() { require.NoError(t, c.Stop()) })
	}
	require.NoError(t, startCluster(t.Context(), newQuietApp(), &demonstration{children: children, log: "bolt"}, dir))
	for _, c := range children {
		listed, err := c.Node.Notifications.List(t.Context(), &hoistv1.ListNotificationTargetsRequest{Read: linearizable()})
		require.NoError(t, err)
		require.False(t, listed.GetSecretsKeyMissing(), c.Name)
	}
}
