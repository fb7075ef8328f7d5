package fsm_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestAdmit_RequestIDIsUTF8OfAtMost64Bytes(t *testing.T) {
	n := newNode(t)
	admit := func(id string) error {
		p := n.proposalFromAnn(fsm.Kill{Scope: dev, Key: "a"})
		p.RequestID = id
		return n.store.State().Admit(p)
	}
	require.NoError(t, admit(strings.Repeat("a", 64)))
	require.ErrorContains(t, admit(strings.Repeat("a", 65)), "/requestId: must be UTF-8 of at most 64 bytes")
	require.ErrorContains(t, admit("\xff"), "/requestId: must be UTF-8")
}

func TestProposalFits_NamesTheOversizedCommand(t *testing.T) {
	p := newNode(t).proposalFromAnn(fsm.Kill{Scope: dev, Key: "checkout"})
	require.NoError(t, p.Fits(fsm.MaxEntry))
	var e *model.Error
	require.ErrorAs(t, p.Fits(fsm.MaxEntry+1), &e)
	require.Equal(t, model.KindInvalid, e.Kind)
	require.Equal(t, "flag.kill", e.Op)
	require.Contains(t, e.Target, "checkout")
}

func TestCheck_ValidatesTheKeysOfTheScope(t *testing.T) {
	for field, scope := range map[string]model.Scope{
		"/tenant":      {Tenant: "not a key", Environment: dev.Environment},
		"/environment": {Tenant: dev.Tenant, Environment: "not a key"},
	} {
		var e *model.Error
		require.ErrorAs(t, fsm.Check(fsm.Kill{Scope: scope, Key: "a"}), &e)
		require.Len(t, e.Problems, 1)
		require.Equal(t, field, e.Problems[0].Field)
	}
}
