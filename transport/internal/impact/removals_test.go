package impact

import (
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/timestamppb"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestRemovals_HidingAffectsOnlyClientTokens(t *testing.T) {
	hidden := removal{key: "banner", action: "clearing clientVisible", clientsOnly: true}
	u := &hoistv1.FlagUsage{LastUsed: timestamppb.Now(), Applications: []*hoistv1.FlagUser{{Application: "backend", Evaluations: 1}}}
	require.Empty(t, hidden.describeUse(u))
	u.Applications = append(u.Applications, &hoistv1.FlagUser{
		Application: "web\x1b", ClientToken: true, Evaluations: 1, LastUsed: u.GetLastUsed(),
	})
	require.Contains(t, hidden.describeUse(u), `evaluated by "web\x1b" (last `)
}
