// This file implements the baseline of "hoist bench writes": Raft and its log store without a state machine.

package bench

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	hclog "github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	raftboltdb "github.com/hashicorp/raft-boltdb/v2"
	"github.com/spf13/cobra"
	"go.etcd.io/bbolt"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/internal/system/freeport"
	"github.com/hoistflags/hoist/internal/system/launcher"
)

// bareElectionTimeout is how long the three baseline processes may take to elect a leader.
const bareElectionTimeout = 15 * time.Second

// bareNode is one baseline process of `bench writes`. It runs only raft, raft-boltdb and an HTTP handler.
type bareNode struct {
	http, peer, dir string
	peers           []string // all Raft addresses; the first node bootstraps the cluster
}

// bareNodeCommand is hidden because only `bench writes` and `bench fanout` run it.
func bareNodeCommand() *cobra.Command {
	b, helper := &bareNode{}, &fanoutHelper{}
	c := &cobra.Command{
		Use: "bare-node", Short: "Run one baseline process for bench writes or bench fanout", Hidden: true,
		Example: "  hoist bench writes --compare-baseline", Args: command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if helper.role != "" {
				return helper.run(cmd.Context(), b.http, cmd.InOrStdin(), cmd.OutOrStdout())
			}
			ctx, stop := command.UntilEOF(cmd.Context(), cmd.InOrStdin())
			defer stop()
			return b.run(ctx)
		},
	}
	f := c.Flags()
	helper.register(f)
	f.StringVar(&b.http, "http", "", "HTTP listen address")
	f.StringVar(&b.peer, "peer", "", "Raft listen address")
	f.StringVar(&b.dir, "data-dir", "", "directory for the Raft log")
	f.StringSliceVar(&b.peers, "peers", nil, "Raft addresses of all servers")
	return c
}

// noopFSM is a state machine that discards every entry.
type noopFSM struct{}

func (noopFSM) Apply(*raft.Log) any { return nil }

func (noopFSM) Snapshot() (raft.FSMSnapshot, error) { return noopFSM{}, nil }

func (noopFSM) Restore(r io.ReadCloser) error { return r.Close() }

func (noopFSM) Persist(sink raft.SnapshotSink) error { return sink.Close() }

func (noopFSM) Release() {}

func (b *bareNode) run(ctx context.Context) error {
	node, err := b.open()
	if err != nil {
		return err
	}
	write := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil {
			return
		}
		if err := node.Apply(body, 5*time.Second).Error(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		_, _ = io.WriteString(w, "ok") // fails only if the client has disconnected
	})
	server := &http.Server{Addr: b.http, ReadHeaderTimeout: 10 * time.Second, Handler: write}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	_ = server.ListenAndServe() // returns when ctx ends
	return node.Shutdown().Error()
}

// open starts Raft with the timeouts of hoist's LAN profile. The first node bootstraps the cluster.
func (b *bareNode) open() (*raft.Raft, error) {
	if err := os.MkdirAll(b.dir, 0o700); err != nil {
		return nil, err
	}
	cfg := raft.DefaultConfig()
	cfg.LocalID = raft.ServerID(b.peer)
	cfg.HeartbeatTimeout, cfg.ElectionTimeout, cfg.LeaderLeaseTimeout = 300*time.Millisecond, 300*time.Millisecond, 150*time.Millisecond
	cfg.MaxAppendEntries, cfg.BatchApplyCh = 64, true
	cfg.SnapshotThreshold, cfg.TrailingLogs = 16384, 65536
	cfg.NoLegacyTelemetry = true
	cfg.Logger = hclog.NewNullLogger()
	store, err := raftboltdb.New(raftboltdb.Options{Path: filepath.Join(b.dir, "raft.db"), MsgpackUseNewTimeFormat: true,
		BoltOptions: &bbolt.Options{NoFreelistSync: true, FreelistType: bbolt.FreelistMapType, Timeout: time.Second}})
	if err != nil {
		return nil, err
	}
	cached, err := raft.NewLogCache(512, store)
	if err != nil {
		return nil, err
	}
	snapshots, err := raft.NewFileSnapshotStore(b.dir, 1, io.Discard)
	if err != nil {
		return nil, err
	}
	network, err := raft.NewTCPTransport(b.peer, nil, 3, 10*time.Second, io.Discard)
	if err != nil {
		return nil, err
	}
	node, err := raft.NewRaft(cfg, noopFSM{}, cached, store, snapshots, network)
	if err != nil || b.peer != b.peers[0] {
		return node, err
	}
	var members raft.Configuration
	for _, peer := range b.peers {
		members.Servers = append(members.Servers, raft.Server{ID: raft.ServerID(peer), Address: raft.ServerAddress(peer)})
	}
	return node, node.BootstrapCluster(members).Error()
}

// startBareCluster starts three processes and finds the leader by writing to each, since only the leader accepts writes.
func startBareCluster(ctx context.Context, dir string) (target, func(), error) {
	addresses, err := freeport.Addresses(2 * processes.ClusterSize)
	if err != nil {
		return target{}, nil, err
	}
	peers := addresses[:processes.ClusterSize]
	var stops []func()
	stop := func() {
		for _, s := range stops {
			s()
		}
	}
	for i, peer := range peers {
		s, err := startBareNode(addresses[processes.ClusterSize+i], peer, filepath.Join(dir, fmt.Sprintf("bare-%d", i)), peers)
		if err != nil {
			stop()
			return target{}, nil, err
		}
		stops = append(stops, s)
	}
	request := rawPost("/", "application/octet-stream", make([]byte, 100)) // about the size of a small command in the log
	for end := time.Now().Add(bareElectionTimeout); time.Now().Before(end) && ctx.Err() == nil; {
		for _, addr := range addresses[processes.ClusterSize:] {
			t := target{
				name:       "baseline: bare raft, 3 nodes",
				addr:       addr,
				isBaseline: true,
				requests:   func(int) [][]byte { return [][]byte{request} },
			}
			if _, err := t.sendOnce(ctx); err == nil {
				return t, stop, nil
			}
		}
		timing.SleepUntil(ctx, time.Now().Add(100*time.Millisecond))
	}
	stop()
	return target{}, nil, failure.New("run the benchmark again", "the baseline Raft cluster did not elect a leader")
}

func startBareNode(httpAddr, peer, dir string, peers []string) (func(), error) {
	self, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("locating the hoist executable: %w", err)
	}
	process, err := launcher.Start(exec.Command(self, "bench", "bare-node", "--http", httpAddr, "--peer", peer,
		"--data-dir", dir, "--peers", strings.Join(peers, ",")), "")
	if err != nil {
		return nil, fmt.Errorf("starting a baseline server: %w", err)
	}
	return func() { _ = process.Kill() }, nil // no need to wait for a graceful shutdown
}
