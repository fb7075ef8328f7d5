package clustertest_test

import (
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster/clustertest"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

var (
	operatorActor = model.Actor{Kind: "user", ID: "ada"}
	dev           = model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}
)

// newProposal wraps a command in a user's proposal with a fresh request ID.
func newProposal(t testing.TB, c fsm.Command) *fsm.Proposal {
	command, err := fsm.EncodeCommand(c)
	require.NoError(t, err)
	id := fsm.NewRequestID(time.Now().UnixMilli(), uuid.New())
	return &fsm.Proposal{RequestID: id, Actor: operatorActor, Command: command}
}

// putFlagProposal returns a proposal that creates a small flag.
func putFlagProposal(t testing.TB, key string) *fsm.Proposal {
	f, err := evaluator.DecodeFlag([]byte(`{"key":"` + key +
		`","type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}}`))
	require.NoError(t, err)
	return newProposal(t, fsm.PutFlag{Scope: dev, Flag: f})
}

func hasFlag(s *fsm.State, key string) bool {
	env, ok := s.Environment(dev.Tenant, dev.Environment)
	if !ok {
		return false
	}
	_, ok = env.Flag(key)
	return ok
}

// waitForFatalError returns a member's fatal error, and fails the test if there is none within a minute.
func waitForFatalError(t testing.TB, m *clustertest.Member) error {
	select {
	case err := <-m.Node().Fatal():
		return err
	case <-time.After(time.Minute):
		require.FailNow(t, "the process does not end", m.Name)
		return nil
	}
}

// testLogger returns a logger that prints the nodes' logs on request.
func testLogger() *slog.Logger {
	if os.Getenv("HOIST_TEST_LOG") == "" {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, nil))
}
