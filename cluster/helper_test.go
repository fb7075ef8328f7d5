package cluster_test

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

var (
	operatorActor = model.Actor{Kind: "user", ID: "ada"}
	dev           = model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}
)

// testLogger returns a logger that prints the nodes' logs on request.
func testLogger() *slog.Logger {
	if os.Getenv("HOIST_TEST_LOG") == "" {
		return slog.New(slog.DiscardHandler)
	}
	return slog.New(slog.NewTextHandler(os.Stderr, nil))
}

func newProposal(t testing.TB, c fsm.Command) *fsm.Proposal {
	command, err := fsm.EncodeCommand(c)
	require.NoError(t, err)
	return &fsm.Proposal{Actor: operatorActor, Command: command}
}

// putFlagProposal returns a proposal that writes a small flag.
func putFlagProposal(t testing.TB, key string) *fsm.Proposal {
	f, err := evaluator.DecodeFlag([]byte(`{"key":"` + key +
		`","type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}}`))
	require.NoError(t, err)
	return newProposal(t, fsm.PutFlag{Scope: dev, Flag: f})
}

// toggleFlagProposal returns a small proposal that changes the flag for each successive i.
func toggleFlagProposal(t testing.TB, key string, i int) *fsm.Proposal {
	return newProposal(t, fsm.SetEnabled{Scope: dev, Key: key, Enabled: i%2 == 0})
}

// isTransient reports whether a request failed because of an election or a timeout, as any request can on a busy machine.
func isTransient(err error) bool {
	failed, ok := errors.AsType[*model.Error](err)
	return ok && slices.Contains(
		[]model.Kind{model.KindUnknownOutcome, model.KindNoQuorum, model.KindNotLeader, model.KindBehind}, failed.Kind)
}

// proposeWithRetry repeats a proposal after a transient error, as a client would. The request ID makes it apply once.
func proposeWithRetry(t *testing.T, node *cluster.Node, p *fsm.Proposal) fsm.Receipt {
	t.Helper()
	proposal := *p
	proposal.RequestID = cmp.Or(p.RequestID, uuid.NewString())
	for start := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		receipt, err := node.Propose(t.Context(), &proposal)
		if !isTransient(err) || time.Since(start) > time.Minute {
			require.NoError(t, err)
			return receipt
		}
	}
}

// startThreeNodes starts three nodes over loopback, on disk, and waits for the first write.
func startThreeNodes(t testing.TB) []*cluster.Node {
	nodes, _ := startThreeNodesWithStores(t)
	return nodes
}

func startThreeNodesWithStores(t testing.TB, more ...func(*cluster.Config)) (nodes []*cluster.Node, stores []*fsm.Store) {
	var join []string
	for i := range 3 {
		stores = append(stores, fsm.NewStore())
		config := cluster.Config{
			Store: stores[i], Logger: testLogger(), NodeName: fmt.Sprint("n", i+1), DataDir: t.TempDir(),
			PeerAddr: "127.0.0.1:0", GossipAddr: "127.0.0.1:0", BootstrapExpect: 3, Join: join,
		}
		for _, change := range more {
			change(&config)
		}
		n, err := cluster.Open(t.Context(), config)
		require.NoError(t, err)
		t.Cleanup(func() { require.NoError(t, n.Close()) })
		nodes = append(nodes, n)
		join = []string{n.Status().GossipAddr}
	}
	for start := time.Now(); ; {
		_, err := nodes[0].Propose(t.Context(), putFlagProposal(t, "first"))
		if err == nil {
			return nodes, stores
		}
		require.Less(t, time.Since(start), 30*time.Second, "no first write: %v", err)
	}
}
