package operations_test

import (
	"bytes"
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/alerts"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/source"
)

// cutOffServer is a server that can lose its leader. fixture.apply stands for the writes through other servers.
type cutOffServer struct {
	*fixture
	isCutOff atomic.Bool
	frozenAt time.Time    // when its last freeze began, or zero
	log      bytes.Buffer // read it only after synctest.Wait
}

type cutOffNode struct {
	source.Node
	server *cutOffServer
}

func (cutOffNode) HastenElection() func() { return func() {} }

func (n cutOffNode) AbsentSince() (time.Time, bool) {
	return n.server.frozenAt, !n.server.frozenAt.IsZero()
}

func withCutOffServer(t *testing.T, test func(t *testing.T, s *cutOffServer)) {
	synctest.Test(t, func(t *testing.T) {
		s := &cutOffServer{}
		s.fixture = newFixture(t, func(cfg *operations.Config) {
			cfg.Node, cfg.Logger = cutOffNode{cfg.Node, s}, slog.New(slog.NewTextHandler(&s.log, nil))
		})
		s.node.readIndex = func() error {
			if s.isCutOff.Load() {
				return &model.Error{Kind: model.KindNoQuorum, Detail: "no leader"}
			}
			return nil
		}
		s.node.beforePropose = func(*fsm.Proposal) error { return s.node.readIndex() }
		s.putFlags(dev, flagServing(t, "pay", "on"), flagServing(t, "search", "on"))
		time.Sleep(time.Second)
		test(t, s)
	})
}

// failWithoutLeader sends a write while the server is cut off, and leaves it so.
func (s *cutOffServer) failWithoutLeader(write func() error) {
	s.isCutOff.Store(true)
	requireRejected(s.t, write(), model.KindNoQuorum, "keeps trying for 30 s")
	s.wait(10 * time.Second)
}

func (s *cutOffServer) reconnect() {
	s.isCutOff.Store(false)
	s.wait(time.Second)
}

func (s *cutOffServer) wait(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func (s *cutOffServer) kill(flags operations.Selection) func() error {
	return func() error {
		_, err := s.Items.Kill(s.t.Context(), s.request(s.admin), dev, flags, "incident")
		return err
	}
}

// mitigation is a stop, and the commands with which another server makes and ends the same stop.
type mitigation struct {
	send      func() error
	stop, end fsm.Command
	isStopped func() bool
}

func flagMitigation(s *cutOffServer, send func() error) mitigation {
	return mitigation{send, fsm.Kill{Scope: dev, Key: "pay"}, fsm.Unkill{Scope: dev, Key: "pay"},
		func() bool { return !s.servesOn(dev, "pay", "user") }}
}

func rolloutMitigation(s *cutOffServer, stop, end model.RolloutAction) mitigation {
	s.putFlags(dev, flagServing(s.t, "new", "off"))
	started, err := s.Rollouts.Start(s.t.Context(), s.request(s.admin), &hoistv1.StartRolloutRequest{Plan: canaryDocument("new")})
	require.NoError(s.t, err)
	id := started.GetRollout().GetId()
	rollout := func() *model.Rollout { r, _ := s.env(dev).Rollout(id); return r }
	running := rollout().Phase
	return mitigation{
		send: func() error {
			_, err := s.Rollouts.Transition(s.t.Context(), s.request(s.admin), &hoistv1.MoveRolloutRequest{Id: id, Move: string(stop)})
			return err
		},
		stop: fsm.TransitionRollout{
			Scope:  dev,
			ID:     id,
			Action: stop,
		},
		end:       fsm.TransitionRollout{Scope: dev, ID: id, Action: end, Reason: "fixed"},
		isStopped: func() bool { return rollout().Phase != running },
	}
}

var mitigations = map[string]func(s *cutOffServer) mitigation{
	"kill":        func(s *cutOffServer) mitigation { return flagMitigation(s, s.kill(operations.Selection{Key: "pay"})) },
	"kill of all": func(s *cutOffServer) mitigation { return flagMitigation(s, s.kill(operations.Selection{All: true})) },
	"trigger": func(s *cutOffServer) mitigation {
		fire := createKillTrigger(s.fixture, s.admin, "pay")
		return flagMitigation(s, func() error { _, err := fire(alerts.Notification{Firing: firingAlert("a1")}); return err })
	},
	"disable": func(s *cutOffServer) mitigation {
		m := flagMitigation(s, func() error {
			item := operations.ItemRef{Scope: dev, Object: model.ObjectFlag, Key: "pay"}
			_, err := s.Items.SetEnabled(s.t.Context(), s.request(s.admin), item, new(false))
			return err
		})
		m.stop, m.end = fsm.SetEnabled{Scope: dev, Key: "pay"}, fsm.PutFlag{Scope: dev, Flag: flagServing(s.t, "pay", "on")}
		return m
	},
	"pause of a rollout": func(s *cutOffServer) mitigation {
		return rolloutMitigation(s, model.RolloutActionPause, model.RolloutActionResume)
	},
	"abort": func(s *cutOffServer) mitigation {
		return rolloutMitigation(s, model.RolloutActionAbort, model.RolloutActionRetry)
	},
	"kill of all rollouts": func(s *cutOffServer) mitigation {
		m := rolloutMitigation(s, model.RolloutActionAbort, model.RolloutActionRetry)
		m.send = func() error {
			_, err := s.Rollouts.KillAll(s.t.Context(), s.request(s.admin), &hoistv1.KillRolloutsRequest{Reason: "incident"})
			return err
		}
		return m
	},
	"pause of a schedule": func(s *cutOffServer) mitigation {
		created, err := s.Schedules.Create(s.t.Context(), s.request(s.admin), dev, &operations.ScheduleRequest{
			Flag: "pay", Action: "SET_PERCENTAGE", Percentage: new(80.0), Start: time.Now().Add(time.Hour).Format(time.RFC3339)})
		require.NoError(s.t, err)
		id := created.GetSchedule().GetId()
		return mitigation{
			send: func() error { _, err := s.Schedules.Pause(s.t.Context(), s.request(s.admin), dev, id); return err },
			stop: fsm.SwitchSchedule{
				Scope: dev,
				Flag:  "pay",
				ID:    id,
			},
			end:       fsm.SwitchSchedule{Scope: dev, Flag: "pay", ID: id, Running: true},
			isStopped: func() bool { return s.env(dev).Scheduled()[0].Progress.State == model.SchedulePaused },
		}
	},
}

func TestMitigation_IsAppliedWhenTheLeaderReturns(t *testing.T) {
	t.Parallel()
	for name, prepare := range mitigations {
		t.Run(name, func(t *testing.T) {
			withCutOffServer(t, func(t *testing.T, s *cutOffServer) {
				m := prepare(s)
				s.failWithoutLeader(m.send)
				require.False(t, m.isStopped())
				s.reconnect()
				require.True(t, m.isStopped())
				require.Contains(t, s.log.String(), "is in effect after a retry")
			})
		})
	}
}

func TestMitigation_NeverUndoesALaterEndOfItsStop(t *testing.T) {
	t.Parallel()
	for name, prepare := range mitigations {
		t.Run(name, func(t *testing.T) {
			withCutOffServer(t, func(t *testing.T, s *cutOffServer) {
				m := prepare(s)
				s.failWithoutLeader(m.send)
				s.apply(m.stop)
				s.apply(m.end)
				s.reconnect()
				require.False(t, m.isStopped())
				if name == "kill of all" {
					require.False(t, s.servesOn(dev, "search", "user"), "the other flags are still killed")
				} else {
					require.Contains(t, s.log.String(), "would undo a later")
				}
			})
		})
	}
}

// A server that is cut off learns of an earlier unkill only after the kill has arrived.
func TestMitigation_FollowsAnEarlierUnkill(t *testing.T) {
	t.Parallel()
	withCutOffServer(t, func(t *testing.T, s *cutOffServer) {
		s.apply(fsm.Kill{Scope: dev, Key: "pay"})
		unkilledAt := time.Now()
		s.wait(time.Second)
		s.failWithoutLeader(s.kill(operations.Selection{Key: "pay"}))
		s.node.now = unkilledAt
		s.apply(fsm.Unkill{Scope: dev, Key: "pay"})
		s.reconnect()
		require.False(t, s.servesOn(dev, "pay", "user"))
	})
}

// A server that was frozen may catch up before it reads the requests that have waited for it.
func TestMitigation_IsLateIfItsCallerLeftDuringAFreeze(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ hasLeft, isUnkilledInFreeze, isKilled bool }{{true, true, false}, {false, true, true}, {true, false, true}} {
		withCutOffServer(t, func(t *testing.T, s *cutOffServer) {
			s.frozenAt = time.Now()
			s.apply(fsm.Kill{Scope: dev, Key: "pay"})
			s.apply(fsm.Unkill{Scope: dev, Key: "pay"})
			s.wait(time.Second)
			if !c.isUnkilledInFreeze {
				s.frozenAt = time.Now()
			}
			s.wait(time.Minute)
			ctx, leave := context.WithCancel(t.Context())
			defer leave()
			if c.hasLeft {
				time.AfterFunc(time.Millisecond, leave)
			}
			_, _ = s.Items.Kill(ctx, s.request(s.admin), dev, operations.Selection{Key: "pay"}, "incident")
			s.wait(time.Second)
			require.Equal(t, c.isKilled, !s.servesOn(dev, "pay", "user"), "%+v", c)
		})
	}
}

func TestMitigation_IsLoggedAndDroppedAfter30Seconds(t *testing.T) {
	t.Parallel()
	withCutOffServer(t, func(t *testing.T, s *cutOffServer) {
		s.failWithoutLeader(s.kill(operations.Selection{Key: "pay"}))
		s.wait(19 * time.Second)
		require.Empty(t, s.log.String())
		s.wait(time.Second)
		require.Regexp(t, `gave up.*"flag.kill pay in dev".*no leader`, s.log.String())
		s.reconnect()
		require.True(t, s.servesOn(dev, "pay", "user"))
	})
}

func TestMitigation_OtherWritesAreNotRetried(t *testing.T) {
	t.Parallel()
	withCutOffServer(t, func(t *testing.T, s *cutOffServer) {
		s.apply(fsm.Kill{Scope: dev, Key: "pay"})
		s.isCutOff.Store(true)
		_, err := s.Items.Unkill(t.Context(), s.request(s.admin), dev, operations.Selection{Key: "pay"})
		require.NotContains(t, err.Error(), "keeps trying")
		_, err = s.Items.Kill(t.Context(), s.request(s.admin, &writeOptions{DryRun: true}), dev, operations.Selection{Key: "search"}, "")
		require.NotContains(t, err.Error(), "keeps trying")
		s.reconnect()
		require.False(t, s.servesOn(dev, "pay", "user"))
		require.True(t, s.servesOn(dev, "search", "user"))
	})
}
