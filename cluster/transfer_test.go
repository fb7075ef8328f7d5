package cluster

import (
	"log/slog"
	"reflect"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
)

// The test sets the flag that hashicorp/raft#696 leaves behind, and then starts a term.
func TestLeader_RestartsRaftIfUnfinishedTransferBlocksItsTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, err := Open(t.Context(), Config{Store: fsm.NewStore(), Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		defer n.Close()
		time.Sleep(time.Second)
		before, _ := n.Leading()
		flag := reflect.ValueOf(n.raft()).Elem().FieldByName("leaderState").FieldByName("leadershipTransferInProgress")
		atomic.StoreInt32((*int32)(flag.Addr().UnsafePointer()), 1)
		n.runner.notify <- true
		time.Sleep(time.Second)
		_, leads := n.Leading()
		require.False(t, leads)

		time.Sleep(6 * time.Second)
		after, _ := n.Leading()
		require.Greater(t, after, before)
	})
}
