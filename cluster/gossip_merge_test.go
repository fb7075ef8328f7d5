package cluster

import (
	"testing"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

func TestGossip_MergesOnlyWithOwnClusterOrEmptyServers(t *testing.T) {
	node, err := Open(t.Context(),
		Config{Store: fsm.NewStore(), PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", BootstrapExpect: 1, Insecure: true})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, node.Close()) })
	require.Eventually(t, func() bool { return node.clusterID() != "" }, time.Minute, time.Millisecond)
	server := func(id, cluster string, state memberlist.NodeStateType) *memberlist.Node {
		return &memberlist.Node{Name: id, Meta: []byte(`{"c": "` + cluster + `"}`), State: state}
	}
	formerSelf, foreign := server(node.id(), "former", memberlist.StateAlive), server("foreign", "former", memberlist.StateAlive)
	empty, member := server("empty", "", memberlist.StateAlive), server("member", node.clusterID(), memberlist.StateAlive)

	require.NoError(t, node.gossip.NotifyMerge([]*memberlist.Node{formerSelf, foreign, empty}))
	require.NoError(t, node.gossip.NotifyMerge([]*memberlist.Node{server("lost", "former", memberlist.StateDead), member}))
	require.Error(t, node.gossip.NotifyMerge([]*memberlist.Node{formerSelf, server("gone", "", memberlist.StateLeft), foreign}))
	require.NoError(t, node.gossip.NotifyAlive(formerSelf))
	require.Error(t, node.gossip.NotifyAlive(foreign))
}

func TestRepeatedMessage_IsDueWhenChangedOrOld(t *testing.T) {
	var m repeatedMessage
	now := time.Now()
	require.True(t, m.due("no leader", now))
	require.False(t, m.due("no leader", now.Add(joinEvery)))
	require.True(t, m.due("no leader", now.Add(logWaitingEvery)))
	require.True(t, m.due("refused", now.Add(logWaitingEvery)))
}
