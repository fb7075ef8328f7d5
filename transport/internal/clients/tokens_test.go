package clients

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/peers"
)

// The Python SDK reports the exit of a forked child from the parent, in a status that has only the child's session.
func TestCountingApplications_IgnoresExitsThatAParentReports(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		token := &fsm.Token{ID: "id", Grant: model.Grant{Kind: model.TokenServer, Name: "jobs"}}
		registry := new(Registry)
		d := newDirectoryWithTokens(registry, &peers.Local{}, token)
		report := func(session string, s *hoistv1.ClientStatus) Coverage {
			time.Sleep(time.Second)
			s.Client = &hoistv1.ClientInfo{Session: session, Application: "worker"}
			require.NoError(t, registry.Environment(model.Scope{}).Report(Caller{Token: token}, &hoistv1.ReportUseRequest{Status: s}))
			applications, _ := d.CountingApplications(t.Context(), model.Scope{}, "checkout")
			return applications["worker"]
		}
		report("parent", &hoistv1.ClientStatus{Sequence: 1, Epoch: "epoch"})
		report("child", &hoistv1.ClientStatus{Sequence: 1, Epoch: "epoch", CountsRequests: true})
		require.Equal(t, Coverage{Counted: []string{"jobs"}}, report("child", &hoistv1.ClientStatus{Sequence: 2, Closing: true}))
		ownExit := &hoistv1.ClientStatus{Sequence: 1, Epoch: "epoch", Closing: true}
		require.Equal(t, Coverage{Uncounted: []string{"jobs"}}, report("without the wrapper", ownExit))
	})
}

func TestIsRetired_IgnoresNamesakesIfTheStatusHasTheID(t *testing.T) {
	grant := model.Grant{Kind: model.TokenEdge, Name: "edge"}
	d := &Directory{tokens: func(string) []*fsm.Token {
		return []*fsm.Token{{ID: "revoked", Grant: grant, RevokedAt: 1}, {ID: "valid", Grant: grant}}
	}}
	for id, want := range map[string]bool{"revoked": true, "valid": false, "": false} {
		status := &hoistv1.ClientStatus{TokenId: id, TokenName: "edge", EdgeToken: true}
		require.Equal(t, want, isRetired(status, d.indexTokens(model.Scope{})), "ID %q", id)
	}
}

// newDirectoryWithTokens returns a directory whose tokens can read every flag.
func newDirectoryWithTokens(registry *Registry, cluster peers.Cluster, tokens ...*fsm.Token) *Directory {
	return NewDirectory(registry, cluster, nil, existingEnvironments{}, func(string) []*fsm.Token { return tokens }, nil,
		func(model.Scope, *fsm.Token, string) bool { return false })
}

type existingEnvironments struct{}

func (existingEnvironments) Live(_, _ string) (*evaluator.Live, bool) { return nil, true }
func (existingEnvironments) At(model.Scope) (string, uint64)          { return "", 0 }
