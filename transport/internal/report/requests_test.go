package report

import (
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/counter"
)

// countRequestInRollouts counts one request that evaluates the flags of n rollouts.
func (f *reporterFixture) countRequestInRollouts(t *testing.T, n int) {
	var request counter.Request
	request.BeginJob(nil, nil)
	defer request.End("")
	for i := range n {
		definition, err := evaluator.DecodeFlag(fmt.Appendf(nil, `{"key":"flag-%d","type":"boolean","enabled":true,
			"variants":[{"key":"on","value":true},{"key":"off","value":false}],
			"default":{"label":"r+requests","split":{"weights":[{"variant":"on","weight":100000},{"variant":"off","weight":0}]}}}`, i))
		require.NoError(t, err)
		flag, err := evaluator.Compile(definition)
		require.NoError(t, err)
		request.Evaluated(f.Requests(), flag, flag.Outcomes()[0], evaluator.NewContext("ann"))
	}
}

func TestRequests_AreSplitAndSentOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startReporter(t, Config{}, &hoistv1.Progress{})
		require.False(t, f.firstUpstream.takeRequests()[0].GetStatus().GetCountsRequests())

		f.firstUpstream.failWith(connect.NewWireError(connect.CodePermissionDenied, errors.New("denied")))
		f.countRequestInRollouts(t, maxRequestEntries+1)
		time.Sleep(3 * requestsInterval)
		sent := f.firstUpstream.takeRequests()
		require.Len(t, sent, 2)
		require.Len(t, sent[1].GetRequests(), 1)

		f.firstUpstream.respondWith(nil)
		f.AnnounceRequestCounting()
		require.True(t, f.firstUpstream.takeRequests()[0].GetStatus().GetCountsRequests(), "a rejection does not pause the status")

		f.countRequestInRollouts(t, 3)
		f.close()
		require.Len(t, f.firstUpstream.takeRequests()[0].GetRequests(), 3)
	})
}

func TestRequests_EndIdlenessAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startReporter(t, Config{}, &hoistv1.Progress{})
		f.firstUpstream.takeRequests()
		require.NoError(t, f.Flush(t.Context()))
		require.True(t, f.firstUpstream.takeRequests()[0].GetStatus().GetIdle())
		f.Requests().BeginUnobserved()
		require.False(t, f.firstUpstream.takeRequests()[0].GetStatus().GetIdle())
	})
}
