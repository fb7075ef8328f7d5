package usage_test

import (
	"context"
	"io/fs"
	"log/slog"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/nodetest"
	"github.com/hoistflags/hoist/transport/internal/usage"
)

const day = 24 * time.Hour

// cluster is a set of stores that share one state. In a synctest bubble the time starts at midnight UTC.
type cluster struct {
	*nodetest.Node
	t       *testing.T
	servers []*usageServer

	mu sync.Mutex // guards the handlers and the isolation of the servers
}

type usageServer struct {
	*usage.Store
	cluster     *cluster
	name, dir   string
	handlers    map[string]func(context.Context, []byte) ([]byte, error)
	partitioned bool
}

// newClusterWithCheckoutAndSearch starts servers with data directories, and then creates the flags checkout and search.
func newClusterWithCheckoutAndSearch(t *testing.T, names ...string) *cluster {
	c := &cluster{Node: nodetest.NewNode(t), t: t}
	for _, name := range names {
		c.addServer(name, t.TempDir())
	}
	c.PutFlagJSON(t, nodetest.BoolFlagServing("checkout", "on"))
	c.PutFlagJSON(t, nodetest.BoolFlagServing("search", "on"))
	return c
}

func (c *cluster) addServer(name, dir string) *usageServer {
	s := &usageServer{cluster: c, name: name, dir: dir, handlers: map[string]func(context.Context, []byte) ([]byte, error){}}
	c.servers = append(c.servers, s)
	s.openStore()
	return s
}

// openStore starts the server from its directory. Without a preceding Close, that is a restart after a crash.
func (s *usageServer) openStore() {
	s.Store = usage.Open(usage.Config{Dir: s.dir, State: s.cluster.Store.State, Peers: s, Logger: slog.New(slog.DiscardHandler)})
}

func (s *usageServer) setPartitioned(isolated bool) {
	s.cluster.mu.Lock()
	defer s.cluster.mu.Unlock()
	s.partitioned = isolated
}

func (s *usageServer) HandleQuery(topic string, h func(context.Context, []byte) ([]byte, error)) {
	s.cluster.mu.Lock()
	defer s.cluster.mu.Unlock()
	s.handlers[topic] = h
}

func (s *usageServer) QueryServers(
	ctx context.Context, topic string, request []byte,
) (responses map[string][]byte, missing map[string]string) {
	responses, missing = map[string][]byte{}, map[string]string{}
	for _, peer := range s.cluster.servers {
		s.cluster.mu.Lock()
		serve, unreachable := peer.handlers[topic], peer != s && (peer.partitioned || s.partitioned)
		s.cluster.mu.Unlock()
		if unreachable {
			missing[peer.name] = "does not respond"
		} else if body, err := serve(ctx, request); err != nil {
			missing[peer.name] = err.Error()
		} else {
			responses[peer.name] = body
		}
	}
	return responses, missing
}

func (c *cluster) devEnvironment() *fsm.Environment {
	env, _ := c.Store.State().Environment(nodetest.DevScope.Tenant, nodetest.DevScope.Environment)
	return env
}

func applicationEvaluationCount(application, flag, variant string, n uint64) *hoistv1.ApplicationUsage {
	return &hoistv1.ApplicationUsage{Application: application, Counts: []*hoistv1.VariantCount{{Flag: flag, Variant: variant, Count: n}}}
}

func batchWithSessionAndSequence(session string, sequence uint64, applications ...*hoistv1.ApplicationUsage) *hoistv1.UsageBatch {
	return &hoistv1.UsageBatch{Id: &hoistv1.UsageBatchId{Session: session, Sequence: sequence}, Applications: applications}
}

func (s *usageServer) reportUsage(applications ...*hoistv1.ApplicationUsage) {
	require.NoError(s.cluster.t, s.acceptBatch(&hoistv1.UsageBatch{Applications: applications}))
}

func (s *usageServer) acceptBatch(batch *hoistv1.UsageBatch) error {
	return s.Accept(s.cluster.t.Context(), nodetest.DevScope, batch)
}

func (s *usageServer) runMaintenance() {
	require.NoError(s.cluster.t, s.Maintain(s.cluster.t.Context()))
}

func (s *usageServer) usageByWindowAndStep(key string, window, step time.Duration) *hoistv1.GetUsageResponse {
	flag, ok := s.cluster.devEnvironment().Flag(key)
	require.True(s.cluster.t, ok, key)
	return s.Get(s.cluster.t.Context(), s.cluster.devEnvironment(), flag, window, step)
}

// evaluationsInLastDay returns the total of a flag over the last day.
func (s *usageServer) evaluationsInLastDay(key string) uint64 {
	return s.usageByWindowAndStep(key, day, time.Hour).GetFlag().GetEvaluations()
}

func (s *usageServer) listUsage(q usage.Query) *hoistv1.ListUsageResponse {
	return s.List(s.cluster.t.Context(), s.cluster.devEnvironment(), q)
}

// pathsOfCountFiles returns the paths of the server's count files.
func (s *usageServer) pathsOfCountFiles() (paths []string) {
	require.NoError(s.cluster.t, filepath.WalkDir(s.dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() && entry.Name() != "status" {
			paths = append(paths, path)
		}
		return err
	}))
	return paths
}

// coverageGaps returns each gap as "kind server".
func coverageGaps(t *testing.T, c *hoistv1.UsageCoverage) (gaps []string) {
	for _, gap := range c.GetGaps() {
		gaps = append(gaps, strings.TrimSpace(gap.GetKind()+" "+gap.GetServer()))
	}
	require.Equal(t, len(gaps) > 0, c.GetPartial())
	return gaps
}

func evaluationsByApplication(users []*hoistv1.FlagUser) map[string]uint64 {
	counts := map[string]uint64{}
	for _, u := range users {
		counts[u.GetApplication()] += u.GetEvaluations()
	}
	return counts
}
