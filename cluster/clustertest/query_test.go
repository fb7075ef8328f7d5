package clustertest_test

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
)

func TestQueryServers_NamesMissingServers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clustertest.Start(t, clustertest.Options{Logger: testLogger()})
		leader := c.WaitLeader()
		near, far := otherMembers(c, leader)[0], otherMembers(c, leader)[1]
		name := func(m *clustertest.Member) string { return m.Node().Status().NodeName }
		farName, farID := name(far), far.Node().Status().NodeID
		long := func(name string) []byte { return bytes.Repeat([]byte("to "+name), 2_500_000/(3+len(name))) } // three peer messages
		for _, m := range c.Members() {
			own := name(m)
			m.Node().HandleQuery("echo", func(_ context.Context, request []byte) ([]byte, error) {
				return append([]byte(own), request...), nil
			})
			m.Node().HandleQuery("long", func(context.Context, []byte) ([]byte, error) { return long(own), nil })
		}
		far.Node().HandleQuery("fail", func(context.Context, []byte) ([]byte, error) { return nil, errors.New("is busy") })

		responses, missing := leader.Node().QueryServers(t.Context(), "long", nil)
		require.Empty(t, missing)
		for _, m := range c.Members() {
			require.True(t, bytes.Equal(long(name(m)), responses[name(m)]), name(m))
		}

		responses, missing = leader.Node().QueryServers(t.Context(), "fail", nil)
		require.Empty(t, responses)
		require.Equal(t, "is busy", missing[farName])
		require.Contains(t, missing[name(near)], "without this query")

		c.Crash(far)
		responses, missing = leader.Node().QueryServers(t.Context(), "echo", []byte("\x00!"))
		require.Equal(t, map[string][]byte{
			name(leader): []byte(name(leader) + "\x00!"), name(near): []byte(name(near) + "\x00!"),
		}, responses)
		require.Equal(t, map[string]string{farName: "does not respond"}, missing)

		time.Sleep(20 * time.Second) // gossip declares it dead
		require.NoError(t, leader.Node().Remove(t.Context(), farID, false))
		_, missing = leader.Node().QueryServers(t.Context(), "echo", nil)
		require.Equal(t, map[string]string{farName: "left the cluster less than a minute ago"}, missing)
		time.Sleep(time.Minute)
		_, missing = leader.Node().QueryServers(t.Context(), "echo", nil)
		require.Empty(t, missing)
	})
}
