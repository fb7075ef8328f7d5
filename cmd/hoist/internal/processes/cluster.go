package processes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// ClusterSize is the smallest cluster that tolerates the loss of one server.
const ClusterSize = 3

// Start starts a cluster in a temporary directory, which stop removes. An empty logStore selects the default. Each option is
// applied to each server before it starts.
func Start(count int, logStore storage.LogKind, options ...func(*Server) error) (servers []*Server, stop func() error, err error) {
	dir, err := os.MkdirTemp("", "hoist-bench-")
	if err != nil {
		return nil, nil, fmt.Errorf("creating the servers' directory: %w", err)
	}
	stop = func() error { return errors.Join(StopAll(servers), os.RemoveAll(dir)) }
	if servers, err = New(dir, count); err != nil {
		return nil, nil, errors.Join(err, stop())
	}
	for _, s := range servers {
		s.Log = string(logStore)
		for _, configure := range options {
			if err := configure(s); err != nil {
				return nil, nil, errors.Join(err, stop())
			}
		}
		if err := s.Start(); err != nil {
			return nil, nil, errors.Join(err, stop())
		}
	}
	return servers, stop, nil
}

// StopAll stops the servers gracefully.
func StopAll(servers []*Server) (err error) {
	for _, s := range servers {
		err = errors.Join(err, s.Stop())
	}
	return err
}

// LeaderOf returns the server that reports itself as leader, or nil.
func LeaderOf(ctx context.Context, children []*Server) *Server {
	for _, c := range children {
		if s, err := c.Status(ctx); err == nil && s.GetRole() == "leader" {
			return c
		}
	}
	return nil
}

// IndexOf returns the index of a server in the list, or 0 if it is absent.
func IndexOf(children []*Server, server *Server) int {
	for i, c := range children {
		if c == server {
			return i
		}
	}
	return 0
}

// AwaitCurrent waits until there is a leader and every server has applied the leader's commit index.
func AwaitCurrent(ctx context.Context, children []*Server) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for {
		if allCaughtUp(ctx, children) {
			return nil
		}
		for _, c := range children {
			if err := c.Alive(); err != nil && c.Serves.Load() { // the process exited unexpectedly
				return err
			}
		}
		if !timing.SleepUntil(ctx, time.Now().Add(100*time.Millisecond)) {
			return failure.New("check the logs in the data directory", "the servers have not caught up within 30 s")
		}
	}
}

// allCaughtUp reports whether every server has applied the leader's commit index. It returns false if there is no leader.
func allCaughtUp(ctx context.Context, children []*Server) bool {
	var states []*hoistv1.ClusterStatusResponse
	var commit uint64
	for _, c := range children {
		s, err := c.Status(ctx)
		if err != nil {
			return false
		}
		if s.GetRole() == "leader" {
			commit = s.GetCommit()
		}
		states = append(states, s)
	}
	for _, s := range states {
		if commit == 0 || s.GetApplied() < commit {
			return false
		}
	}
	return true
}

// MakeTokens bootstraps the tokens of a new cluster and configures each server's client with them.
func MakeTokens(ctx context.Context, children []*Server) (*command.Tokens, error) {
	made, err := command.MakeTokens(ctx, children[0].Node.Target, command.NewSeed(), "")
	if err != nil {
		for _, c := range children {
			err = errors.Join(err, c.Alive())
		}
		return nil, err
	}
	for _, c := range children {
		w := c.Node.Target
		w.Token = made.Admin
		c.Node, err = remote.Dial(w)
		if err != nil {
			return nil, err
		}
		c.EvaluationToken = made.Server
	}
	return made, nil
}
