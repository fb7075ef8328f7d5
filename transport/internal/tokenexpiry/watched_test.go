package tokenexpiry_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/nodetest"
	"github.com/hoistflags/hoist/transport/internal/tokenexpiry"
)

const day = 24 * time.Hour

func TestWatched_ListsProtectingTokensUntilRevokedOrLongExpired(t *testing.T) {
	n := nodetest.NewNodeAtNewestVersion(t)
	n.PutFlagJSON(t, nodetest.BoolFlagServing("pay", "on"))
	dev := []string{"dev"}
	for name, grant := range map[string]model.Grant{
		"server": {Kind: model.TokenServer, Environments: dev}, "edge": {Kind: model.TokenEdge}, "glass": {Kind: model.TokenBreakGlass},
		"trigger": {Kind: model.TokenTrigger, Environments: dev, Action: model.TriggerKill, Flags: []string{"pay"}},
		"admin":   {Role: model.RoleAdmin}, "client": {Kind: model.TokenClient, Environments: dev}, "revoked": {Kind: model.TokenEdge},
	} {
		n.CreateExpiringToken(t, name, grant, 10*day)
	}
	n.CreateToken(t, "forever", model.Grant{Kind: model.TokenEdge})
	n.Write(t, fsm.RevokeToken{Tenant: "default", ID: nodetest.TokenID("revoked")})
	ownersAfter := func(d time.Duration) (owners []string) {
		for _, token := range tokenexpiry.Watched(n.Store.State(), time.Now().Add(d)) {
			owners = append(owners, token.Owner)
		}
		return owners
	}
	want := []string{"trigger", "edge", "server", "glass", "admin"}
	require.ElementsMatch(t, want, ownersAfter(0))
	require.Equal(t, want, ownersAfter(39*day))
	require.Empty(t, ownersAfter(41*day))
	n.CreateToken(t, "successor", model.Grant{Kind: model.TokenEdge, Owner: "edge"})
	require.Equal(t, []string{"trigger", "server", "glass", "admin"}, ownersAfter(9*day))
}
