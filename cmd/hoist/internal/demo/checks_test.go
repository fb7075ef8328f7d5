package demo

import (
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// These tests verify that each of the demo's checks detects a violation.

// dialServer returns a processes.Server that points to the test's own server.
func dialServer(t *testing.T, url string) *processes.Server {
	t.Helper()
	n, err := remote.Dial(remote.Target{
		Addr: url, Tenant: remote.DefaultTenant, Environment: remote.DefaultEnvironment, Token: hoisttest.Getenv(t, "HOIST_TOKEN"),
	})
	require.NoError(t, err)
	return &processes.Server{Name: "node", HTTP: url, Node: n, EvaluationToken: hoisttest.Getenv(t, "TEST_SERVER_TOKEN")}
}

// newVerifierAfterThreeWrites returns a verifier of the test's own server, and a counter that it has incremented three times.
func newVerifierAfterThreeWrites(t *testing.T) (*writeVerifier, *counter) {
	t.Helper()
	v := newWriteVerifier([]*processes.Server{dialServer(t, startDevServer(t))})
	mustRun(t, "env", "create", writesEnvironment)
	c := v.addCounter()
	for range 3 {
		require.True(t, v.increment(t.Context(), c, 0, time.Minute))
	}
	requireLostWriteCount(t, v, 0)
	return v, c
}

func requireLostWriteCount(t *testing.T, v *writeVerifier, want int) {
	t.Helper()
	lost, err := v.lost(t.Context())
	require.NoError(t, err)
	require.Equal(t, want, lost)
}

func TestWriteVerifier_DetectsLostWrites_Long(t *testing.T) {
	for name, loss := range map[string]struct {
		command []string
		lost    int
	}{
		"the last write":      {[]string{"flag", "set", "counter-1", "--value", "2"}, 1},
		"the last two writes": {[]string{"flag", "set", "counter-1", "--value", "1"}, 2},
		"all writes":          {[]string{"flag", "delete", "counter-1", "--yes"}, 3},
	} {
		t.Run(name, func(t *testing.T) {
			v, c := newVerifierAfterThreeWrites(t)
			mustRun(t, append(loss.command, "-e", writesEnvironment)...)
			requireLostWriteCount(t, v, loss.lost)
			v.readBack(t.Context(), v.children[0], c, &hoistv1.Receipt{Revision: c.revision})
			require.EqualValues(t, 1, v.backward.Load())

			for range 5 { // later writes do not hide the loss
				require.True(t, v.increment(t.Context(), c, 0, time.Minute))
			}
			requireLostWriteCount(t, v, loss.lost)
		})
	}
}

func TestWriteVerifier_DetectsWritesMissingOnOneServer_Long(t *testing.T) {
	v, _ := newVerifierAfterThreeWrites(t)
	v.children = append(v.children, dialServer(t, startDevServer(t)))
	requireLostWriteCount(t, v, 3)
}

func TestWriteVerifier_ContinuesAfterUnacknowledgedWriteWasApplied_Long(t *testing.T) {
	v, c := newVerifierAfterThreeWrites(t)
	_, err := v.children[0].Node.Flags.Put(t.Context(), c.nextWrite())
	require.NoError(t, err)
	requireLostWriteCount(t, v, 0)
	require.True(t, v.increment(t.Context(), c, 0, time.Minute))
	requireLostWriteCount(t, v, 0)
	require.EqualValues(t, 5, c.value)
	require.Zero(t, v.backward.Load())
	require.Equal(t, "counter-1\n", mustRun(t, "flag", "list", "-e", writesEnvironment, "-o", "name"))
}

func TestWriteVerifier_CountsUnacknowledgedWriteAsUnknown_Long(t *testing.T) {
	v := newWriteVerifier([]*processes.Server{dialServer(t, "127.0.0.1:1")})
	require.False(t, v.increment(t.Context(), v.addCounter(), 0, 50*time.Millisecond))
	require.EqualValues(t, 1, v.unknown.Load())
	require.Zero(t, v.acknowledged.Load())
}

func TestAppendSample_KeepsNewest_Long(t *testing.T) {
	var samples []time.Duration
	for i := range time.Duration(maxSamples + 2) {
		samples = appendSample(samples, i)
	}
	require.Len(t, samples, maxSamples)
	require.EqualValues(t, 2, samples[0])
}

func TestTraffic_CountsFailuresAndBackwardReads_Long(t *testing.T) {
	c := dialServer(t, startDevServer(t, shopExampleDir))
	ask := evaluationRequest{key: "payments-v2", body: []byte(`{"context":{}}`)}

	alive := newTraffic([]*processes.Server{dialServer(t, "127.0.0.1:1"), c}, 100)
	alive.timeout = time.Minute // the response arrives long before this
	alive.evaluate(t.Context(), ask, 0)
	require.EqualValues(t, 1, alive.done.Load(), "the next node answers")
	require.Zero(t, alive.failed.Load())

	c.Highest.Store(1 << 40) // as if this process had already served a much newer revision
	alive.evaluate(t.Context(), ask, 0)
	require.EqualValues(t, 1, alive.backward.Load())

	unknown := newTraffic([]*processes.Server{c}, 100)
	unknown.timeout = 3 * time.Second
	unknown.evaluate(t.Context(), evaluationRequest{key: "nobody-knows", body: ask.body}, 0)
	require.EqualValues(t, 1, unknown.failed.Load())
	require.Contains(t, unknown.first, "404")
}

func TestTraffic_FailsOnlyIfNoServerResponds_Long(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0") // connections succeed, and get no response
	require.NoError(t, err)
	defer listener.Close()
	healthy := dialServer(t, startDevServer(t, shopExampleDir))
	silent := dialServer(t, listener.Addr().String())
	request := evaluationRequest{key: "payments-v2", body: []byte(`{"context":{}}`)}

	load := newTraffic([]*processes.Server{silent, silent, healthy}, 100)
	load.timeout = time.Minute
	load.evaluate(t.Context(), request, 0)
	require.Zero(t, load.failed.Load(), load.first)
	require.EqualValues(t, 1, load.perNode[2].Load())

	load = newTraffic([]*processes.Server{silent, silent}, 100)
	load.timeout = 3 * nextServerAfter
	load.evaluate(t.Context(), request, 0)
	require.EqualValues(t, 1, load.failed.Load())
	require.Contains(t, load.first, "no server evaluated it")
}

func TestFlipper_DetectsLostFlip_Long(t *testing.T) {
	c := dialServer(t, startDevServer(t, shopExampleDir))
	f := &flipper{children: []*processes.Server{c}, acknowledged: 1, certain: true, enabled: true}
	lost, err := f.lost(t.Context())
	require.NoError(t, err)
	require.Equal(t, 1, lost, "gift-cards is dark")
	mustRun(t, "flag", "enable", flippedFlag)
	lost, err = f.lost(t.Context())
	require.NoError(t, err)
	require.Zero(t, lost)
}

func TestCanaryHold_ScalesWithDuration_Long(t *testing.T) {
	for duration, hold := range map[time.Duration]time.Duration{0: 20 * time.Second, 6 * time.Second: 2 * time.Second,
		time.Minute: 6 * time.Second, 3 * time.Minute: 20 * time.Second, time.Hour: 20 * time.Second} {
		require.Equal(t, hold, canaryHold(duration), duration)
	}
}
