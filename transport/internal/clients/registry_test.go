package clients

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func newEnvironmentWithoutClients() *Environment { return new(Registry).Environment(model.Scope{}) }

func statusReport(session string) *hoistv1.ReportUseRequest {
	return &hoistv1.ReportUseRequest{Status: &hoistv1.ClientStatus{Client: &hoistv1.ClientInfo{Session: session}, Sequence: 1}}
}

func TestRegistry_Limits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e := newEnvironmentWithoutClients()
		for i := range 3 * maxClientTokenClients {
			e.Polled(Caller{Protocol: OFREP, Token: &fsm.Token{ID: fmt.Sprint(i), Grant: model.Grant{Kind: model.TokenClient}}}, nil)
		}
		for i := range maxClients {
			require.NoError(t, e.Report(Caller{}, statusReport(fmt.Sprint(i))))
		}
		all := e.asReport()
		require.Len(t, all.GetDownstream(), maxClients+maxClientTokenClients)
		require.False(t, all.GetDownstreamIncomplete(), "client tokens have their own limit, and never block a confirmation")

		require.NoError(t, e.Report(Caller{}, statusReport("one too many")))
		list, incomplete, _ := e.Downstream()
		require.Len(t, list, maxClients+maxClientTokenClients)
		require.True(t, incomplete)

		time.Sleep(2 * time.Minute)
		require.NoError(t, e.Report(Caller{}, statusReport("replaces the silent ones")))
		require.Len(t, e.asReport().GetDownstream(), 1)
		time.Sleep(retention + time.Second)
		require.True(t, e.isEmpty())
	})
}

func TestRegistry_BoundsUntrustedInput(t *testing.T) {
	e := newEnvironmentWithoutClients()
	require.ErrorContains(t, e.Report(Caller{}, statusReport("")), "session")

	r := statusReport("s")
	r.Status.Client.Application, r.Status.Client.Instance = "a\x1b[2J\n\u202eb", "x"+strings.Repeat("é", 5000)
	r.Status.Unreadable, r.Status.Via, r.Status.CannotConfirm = []string{"short", strings.Repeat("k", 5000)}, "forged", true
	require.NoError(t, e.Report(Caller{Protocol: Sync}, r))
	got := e.asReport().GetDownstream()[0]
	require.Equal(t, "a?[2J??b", got.GetClient().GetApplication())
	require.Equal(t, "x"+strings.Repeat("é", 63)+"?", got.GetClient().GetInstance())
	require.Equal(t, []string{"short"}, got.GetUnreadable())
	require.EqualValues(t, 2, got.GetUnreadableCount())
	require.Empty(t, got.GetVia())
	require.False(t, got.GetCannotConfirm())
}

func TestRegistry_RelaysUntilAccepted(t *testing.T) {
	e := newEnvironmentWithoutClients()
	e.RelayAs("outer", func() {})
	inner := statusReport("inner")
	inner.Status.Client.Sdk = edgeSDK
	for i := range 20 {
		inner.Downstream = append(inner.Downstream,
			&hoistv1.ClientStatus{Client: &hoistv1.ClientInfo{Session: fmt.Sprint(i)}, Via: "inner"})
	}
	require.NoError(t, e.Report(Caller{}, inner))
	e.Downstream() // the upstream does not accept it
	list, _, accepted := e.Downstream()
	require.Len(t, list, 21)
	require.Equal(t, "outer", list[20].GetVia(), "an edge follows the clients behind it")

	require.NoError(t, e.Report(Caller{}, statusReport("during the upload")))
	accepted()
	list, _, _ = e.Downstream()
	require.Len(t, list, 1)
}

func TestRegistry_UsesUnder1KiBPerClient(t *testing.T) {
	const count = 5000
	e, token := newEnvironmentWithoutClients(), &fsm.Token{ID: "t"}
	heap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before := heap()
	for i := range count {
		r := statusReport(fmt.Sprintf("%036d", i))
		r.Status.Client.Application, r.Status.Client.Instance = fmt.Sprintf("%020d", i), fmt.Sprintf("%040d", i)
		r.Status.Epoch, r.Status.LastChange = fmt.Sprintf("%032d", i), &hoistv1.LastChange{}
		require.NoError(t, e.Report(Caller{Address: fmt.Sprintf("10.0.0.1:%d", i)}, r))
	}
	require.Less(t, (heap()-before)/count, int64(1024), "bytes per client")
	require.Zero(t, testing.AllocsPerRun(1000, func() { e.Evaluated(OFREP, token, "shop") }))
}
