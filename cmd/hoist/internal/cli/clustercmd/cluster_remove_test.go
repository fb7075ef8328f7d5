package clustercmd

import (
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestRemovesLiveServer_FollowsTheLeadersChoice(t *testing.T) {
	members := []*hoistv1.Member{{Id: "1", Name: "a", Health: "alive"}, {Id: "2", Name: "replaced", Health: "alive"},
		{Id: "3", Name: "replaced", Health: "dead"}}
	for name, want := range map[string]bool{"a": true, "2": true, "3": false, "replaced": false, "unknown": false} {
		require.Equal(t, want, removesLiveServer(members, name), name)
	}
}
