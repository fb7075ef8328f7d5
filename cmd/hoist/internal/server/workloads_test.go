package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/restore"
	"github.com/hoistflags/hoist/transport/signon"
)

// sharedLog is a cluster whose servers all use one store.
type sharedLog struct {
	mu    sync.Mutex
	store *fsm.Store
}

func (l *sharedLog) Propose(_ context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	p.At = time.Now().UnixMilli()
	out := l.store.Apply([]fsm.Entry{{Index: l.store.State().Index() + 1, Term: 1, Data: p.Encode()}})[0]
	return out.Receipt, out.Err
}

func (l *sharedLog) ReadIndex(context.Context) (uint64, error) { return l.store.State().Index(), nil }
func (l *sharedLog) Age() time.Duration                        { return 0 }

// publisherCluster runs the publishers of several servers on one log. It must be used in a synctest bubble.
type publisherCluster struct {
	*sharedLog
	t       *testing.T
	dir     string
	log     syncBuffer
	servers map[string]*publisherServer
}

type publisherServer struct {
	*publisherCluster
	file     atomic.Pointer[signon.Workloads]
	down     atomic.Bool
	isolated atomic.Bool
	cancel   context.CancelFunc
}

func (*publisherServer) HandleQuery(string, func(context.Context, []byte) ([]byte, error)) {}

func (s *publisherServer) QueryServers(context.Context, string, []byte) (responses map[string][]byte, missing map[string]string) {
	responses, missing = map[string][]byte{}, map[string]string{}
	for name, other := range s.servers {
		if other.down.Load() {
			missing[name] = "does not respond"
		} else {
			responses[name] = []byte(digestBindings(other.file.Load()))
		}
	}
	return responses, missing
}

func (s *publisherServer) ReadIndex(ctx context.Context) (uint64, error) {
	if s.isolated.Load() {
		return 0, errors.New("no leader")
	}
	return s.sharedLog.ReadIndex(ctx)
}

// noWorkloadsFile stands for an empty workloads_file setting.
const noWorkloadsFile = "none"

// readBindings returns a file with bindings such as "deploy:editor review:viewer".
func readBindings(t *testing.T, bindings string) *signon.Workloads {
	content := "issuers:\n  - platform: github\n    audience: flags\n    bindings:\n"
	for binding := range strings.FieldsSeq(bindings) {
		name, role, _ := strings.Cut(binding, ":")
		content += fmt.Sprintf("      - {name: %s, claims: {repository_id: %[1]s}, role: %s}\n", name, role)
	}
	s := &settings{}
	if bindings != noWorkloadsFile {
		s.WorkloadsFile = writeTempFile(t, "workloads.yaml", content)
	}
	w, err := s.workloads()
	require.NoError(t, err)
	return w
}

// startPublishers founds a cluster of the servers a, b and c, which all have the same bindings.
func startPublishers(t *testing.T, bindings string) *publisherCluster {
	c := &publisherCluster{sharedLog: &sharedLog{store: fsm.NewStore()}, t: t, dir: t.TempDir(), servers: map[string]*publisherServer{}}
	c.apply(fsm.BootstrapCommands("a", "cluster", "epoch")[0])
	c.apply(fsm.RaiseVersion{Version: fsm.StateVersion})
	names := []string{"a", "b", "c"}
	for _, name := range names {
		c.servers[name] = &publisherServer{publisherCluster: c, cancel: func() {}}
		c.servers[name].down.Store(true)
	}
	for _, name := range names {
		c.restart(name, bindings)
	}
	return c
}

func (c *publisherCluster) apply(command fsm.Command) {
	encoded, err := fsm.EncodeCommand(command)
	require.NoError(c.t, err)
	_, err = c.Propose(c.t.Context(), &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: encoded})
	require.NoError(c.t, err)
}

func (c *publisherCluster) stop(name string) {
	c.servers[name].cancel()
	c.servers[name].down.Store(true)
	synctest.Wait()
}

func (c *publisherCluster) restart(name, bindings string) {
	c.stop(name)
	s := c.servers[name]
	s.file.Store(readBindings(c.t, bindings))
	s.down.Store(false)
	ctx, cancel := context.WithCancel(c.t.Context())
	s.cancel = cancel
	logger := slog.New(slog.NewTextHandler(&c.log, nil))
	go (&bindingsPublisher{node: s, store: c.store, current: s.file.Load, path: filepath.Join(c.dir, name), logger: logger}).run(ctx)
	time.Sleep(time.Second)
}

// replace starts a server with an empty data directory.
func (c *publisherCluster) replace(name, bindings string) {
	c.stop(name)
	require.NoError(c.t, os.Remove(filepath.Join(c.dir, name)))
	c.restart(name, bindings)
}

func (c *publisherCluster) reload(name, bindings string) {
	c.servers[name].file.Store(readBindings(c.t, bindings))
	time.Sleep(time.Second)
}

// bindings returns the cluster's bindings after a minute, in the format of readBindings.
func (c *publisherCluster) bindings() string {
	time.Sleep(time.Minute)
	var list []string
	for _, b := range restore.Bindings(c.store.State()) {
		list = append(list, b.Name+":"+string(b.Role))
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

func TestBindingsPublisher_UnchangedFileWritesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startPublishers(t, "deploy:editor")
		require.Equal(t, "deploy:editor", c.bindings())
		revision := c.store.State().Index()
		c.restart("a", "deploy:editor")
		c.reload("b", "deploy:editor")
		c.replace("c", "deploy:editor")
		require.Equal(t, "deploy:editor", c.bindings())
		require.Equal(t, revision, c.store.State().Index())
	})
}

func TestBindingsPublisher_PublishesOnlyIntendedFiles(t *testing.T) {
	const old, narrowed, lowered = "deploy:editor review:viewer", "review:viewer", "deploy:viewer review:viewer"
	type servers = *publisherCluster
	for name, scenario := range map[string]struct {
		run  func(servers)
		want string
	}{
		"a start with a changed file":      {func(c servers) { c.stop("c"); c.restart("a", narrowed) }, narrowed},
		"an issuer without bindings":       {func(c servers) { c.reload("a", "") }, ""},
		"a server returns after a removal": {func(c servers) { c.stop("c"); c.reload("a", narrowed); c.restart("c", old) }, narrowed},
		"a restart after a lowered role":   {func(c servers) { c.reload("a", lowered); c.restart("c", old) }, lowered},
		"a reload of an unchanged file":    {func(c servers) { c.reload("a", narrowed); c.reload("c", old) }, narrowed},
		"a reordered file": {
			func(c servers) { c.reload("a", narrowed); c.restart("c", "review:viewer deploy:editor") }, narrowed,
		},
		"a server returns with an earlier edit": {
			func(c servers) { c.stop("c"); c.reload("a", narrowed); c.restart("c", old+" other:viewer") }, narrowed,
		},
		"a server returns with an earlier edit and a higher role": {
			func(c servers) { c.stop("c"); c.reload("a", lowered); c.restart("c", "deploy:editor") }, lowered,
		},
		"a start lowers a role and adds a binding": {
			func(c servers) { c.restart("a", lowered+" x:editor") }, lowered + " x:editor",
		},
		"a rolling restart grants a removed binding again": {func(c servers) {
			for _, bindings := range []string{narrowed, old} {
				for _, name := range []string{"a", "b", "c"} {
					c.restart(name, bindings)
				}
			}
		}, old},
		"a missing file": {func(c servers) { c.restart("a", noWorkloadsFile); c.reload("b", noWorkloadsFile) }, old},
		"an old file returns after a start without it": {
			func(c servers) { c.restart("c", noWorkloadsFile); c.reload("a", narrowed); c.restart("c", old) }, narrowed,
		},
		"a new server with another file": {func(c servers) { c.replace("c", lowered); c.restart("c", lowered) }, old},
		"a new server while the others cannot confirm": {
			func(c servers) { c.stop("a"); c.stop("b"); c.replace("c", lowered) }, old,
		},
		"the only server with the removal is replaced": {func(c servers) { c.reload("a", narrowed); c.replace("a", old) }, narrowed},
		"a reload when all servers agree": {
			func(c servers) { c.reload("a", narrowed); c.replace("a", old); c.reload("b", old) }, old,
		},
		"an upgrade that also changes the file": {
			func(c servers) { c.replace("a", narrowed); c.replace("b", narrowed); c.replace("c", narrowed) }, narrowed,
		},
		"a change without a quorum outlasts a restart": {func(c servers) {
			c.servers["a"].isolated.Store(true)
			c.reload("a", narrowed)
			c.restart("a", narrowed)
			c.servers["a"].isolated.Store(false)
		}, narrowed},
		"a delayed change does not replace a newer one": {func(c servers) {
			c.servers["a"].isolated.Store(true)
			c.reload("a", lowered)
			c.reload("b", narrowed)
			c.servers["a"].isolated.Store(false)
		}, narrowed},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startPublishers(t, old)
				require.Equal(t, old, c.bindings())
				scenario.run(c)
				require.Equal(t, scenario.want, c.bindings())
			})
		})
	}
}

func TestDescribeBindingsDifference_NamesEachKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := startPublishers(t, "deploy:editor review:viewer").store.State()
		require.Empty(t, describeBindingsDifference(readBindings(t, "review:viewer deploy:editor"), state))
		require.Equal(t, "deploy has other permissions, release is only in the file, review is only in the cluster",
			describeBindingsDifference(readBindings(t, "deploy:admin release:editor"), state))
	})
}
