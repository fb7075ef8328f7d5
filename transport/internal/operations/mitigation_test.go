package operations_test

import (
	"bytes"
	"context"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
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

	concurrentWrites atomic.Pointer[func()]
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
				return &model.Error{Kind: model.KindNoQuorum, Detail: "no leader" + phrase.NothingWritten}
			}
			return nil
		}
		s.node.beforePropose = func(*fsm.Proposal) error {
			if writes := s.concurrentWrites.Load(); writes != nil {
				(*writes)()
			}
			return s.node.readIndex()
		}
		s.putFlags(dev, flagServing(t, "pay", "on"), flagServing(t, "search", "on"))
		time.Sleep(time.Second)
		test(t, s)
	})
}

// failWithoutLeader sends a write while the server is cut off, and leaves it so.
func (s *cutOffServer) failWithoutLeader(write func() error) {
	s.isCutOff.Store(true)
	requireRejected(s.t, write(), model.KindNoQuorum, "no leader; this server keeps trying for 30 s")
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

func (s *cutOffServer) killAllRollouts() error {
	_, err := s.Rollouts.KillAll(s.t.Context(), s.request(s.admin), &hoistv1.KillRolloutsRequest{Reason: "incident"})
	return err
}

// beforeNextCommit runs writes once, after the server has built its next proposal and before that proposal is committed.
func (s *cutOffServer) beforeNextCommit(writes func()) {
	var once sync.Once
	s.beforeEachCommit(func() { once.Do(writes) })
}

func (s *cutOffServer) beforeEachCommit(writes func()) { s.concurrentWrites.Store(&writes) }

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
	return rolloutMitigationOf(s, "new", stop, end)
}

func rolloutMitigationOf(s *cutOffServer, flag string, stop, end model.RolloutAction) mitigation {
	s.putFlags(dev, flagServing(s.t, flag, "off"))
	started, err := s.Rollouts.Start(s.t.Context(), s.request(s.admin), &hoistv1.StartRolloutRequest{Plan: canaryDocument(flag)})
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
		return flagMitigation(s, s.trigger("kill", "pay"))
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
		m.send = s.killAllRollouts
		return m
	},
	"pause of a schedule": scheduleMitigation,
	"kill of all rollouts, for a schedule": func(s *cutOffServer) mitigation {
		m := scheduleMitigation(s)
		m.send = s.killAllRollouts
		return m
	},
	"pause of an experiment": experimentMitigation,
	"kill of all rollouts, for an experiment": func(s *cutOffServer) mitigation {
		m := experimentMitigation(s)
		m.send = s.killAllRollouts
		return m
	},
}

func experimentMitigation(s *cutOffServer) mitigation {
	transition := func(action model.ExperimentAction) fsm.TransitionExperiment {
		return fsm.TransitionExperiment{Scope: dev, Key: "pay", Action: action}
	}
	plan := salesExperimentPlan("pay")
	slices.Reverse(plan.Arms) // the control is off, because a kill of all rollouts spares an experiment that keeps users off
	s.putFlags(dev, flagServing(s.t, "pay", "off"))
	s.apply(salesMetricCommand())
	s.apply(fsm.PutExperiment{Scope: dev, Plan: plan})
	s.apply(transition(model.ExperimentStart))
	return mitigation{
		send: func() error {
			_, err := s.Experiments.Transition(s.t.Context(), s.request(s.admin), transition(model.ExperimentPause), false)
			return err
		},
		stop:      transition(model.ExperimentPause),
		end:       transition(model.ExperimentResume),
		isStopped: func() bool { x, _ := s.env(dev).Experiment("pay"); return x.State != model.ExperimentRunning },
	}
}

func scheduleMitigation(s *cutOffServer) mitigation {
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
		isStopped: func() bool { return s.env(dev).Scheduled()[0].Progress.State != "" },
	}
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
				require.Regexp(t, `left_out=(pay|new)\b`, s.log.String())
				require.NotContains(t, s.log.String(), "gave up")
			})
		})
	}
}

func TestMitigation_NeverUndoesAnEndBetweenItsCheckAndItsCommit(t *testing.T) {
	t.Parallel()
	for name, prepare := range mitigations {
		t.Run(name, func(t *testing.T) {
			withCutOffServer(t, func(t *testing.T, s *cutOffServer) {
				m := prepare(s)
				s.failWithoutLeader(m.send)
				s.beforeNextCommit(func() {
					s.apply(m.stop)
					s.apply(m.end)
				})
				s.reconnect()
				require.False(t, m.isStopped())
				require.Regexp(t, `left_out=(pay|new)\b`, s.log.String())
			})
		})
	}
}

// Each case returns the stop that is ended meanwhile, with the write that makes both stops, and the other stop.
var mitigationsOfTwoFlags = map[string]func(s *cutOffServer) (ended, other mitigation){
	"kill of all": func(s *cutOffServer) (ended, other mitigation) {
		return mitigations["kill of all"](s), mitigation{isStopped: func() bool { return !s.servesOn(dev, "search", "user") }}
	},
	"trigger that kills": func(s *cutOffServer) (ended, other mitigation) {
		return flagMitigation(s, s.trigger("kill", "pay", "search")),
			mitigation{isStopped: func() bool { return !s.servesOn(dev, "search", "user") }}
	},
	"trigger that pauses": func(s *cutOffServer) (ended, other mitigation) {
		ended, other = twoRollouts(s)
		ended.send = s.trigger("pause", "new", "other")
		return ended, other
	},
	"kill of all rollouts": func(s *cutOffServer) (ended, other mitigation) {
		ended, other = twoRollouts(s)
		ended.send = s.killAllRollouts
		return ended, other
	},
}

func twoRollouts(s *cutOffServer) (first, second mitigation) {
	return rolloutMitigationOf(s, "new", model.RolloutActionPause, model.RolloutActionResume),
		rolloutMitigationOf(s, "other", model.RolloutActionPause, model.RolloutActionResume)
}

// trigger creates a trigger, and returns a function that fires it.
func (s *cutOffServer) trigger(action string, flags ...string) func() error {
	fire := createTrigger(s.fixture, s.admin, action, flags...)
	return func() error { _, err := fire(alerts.Notification{Firing: firingAlert("a1")}); return err }
}

func TestMitigation_LeavesOutOnlyTheFlagsWhoseStopWasEnded(t *testing.T) {
	t.Parallel()
	for name, prepare := range mitigationsOfTwoFlags {
		t.Run(name, func(t *testing.T) {
			withCutOffServer(t, func(t *testing.T, s *cutOffServer) {
				ended, other := prepare(s)
				s.failWithoutLeader(ended.send)
				s.apply(ended.stop)
				s.apply(ended.end)
				s.reconnect()
				require.False(t, ended.isStopped())
				require.True(t, other.isStopped())
				require.Regexp(t, `is in effect after a retry.*left_out=(pay|new)\n`, s.log.String())
			})
		})
	}
}

func TestMitigation_IsNotDelayedByOtherWrites(t *testing.T) {
	t.Parallel()
	withCutOffServer(t, func(t *testing.T, s *cutOffServer) {
		s.failWithoutLeader(s.kill(operations.Selection{Key: "pay"}))
		commits := 0
		s.beforeEachCommit(func() {
			commits++
			edited := flagServing(t, "pay", "on")
			edited.Description = strconv.Itoa(commits)
			s.putFlags(dev, edited)
			s.apply(fsm.Kill{Scope: dev, Key: "search"})
			s.apply(fsm.Unkill{Scope: dev, Key: "search"})
		})
		s.reconnect()
		require.False(t, s.servesOn(dev, "pay", "user"))
		require.Equal(t, 1, commits)
	})
}

func TestMitigation_FirstAttemptIsUnconditional(t *testing.T) {
	t.Parallel()
	withCutOffServer(t, func(t *testing.T, s *cutOffServer) {
		m := mitigations["kill"](s)
		s.beforeNextCommit(func() {
			s.apply(m.stop)
			s.apply(m.end)
		})
		require.NoError(t, m.send())
		require.True(t, m.isStopped())
	})
}

// The parts of a large kill stay staged after its commit has failed.
func TestMitigation_DoesNotReuseThePartsOfAnEndedStop(t *testing.T) {
	t.Parallel()
	withCutOffServer(t, func(t *testing.T, s *cutOffServer) {
		flags := make([]*evaluator.Flag, 300)
		for i := range flags {
			flags[i] = flagServing(t, "z"+strconv.Itoa(i), "on")
		}
		s.putFlags(dev, flags...)
		m := flagMitigation(s, func() error {
			_, err := s.Items.Kill(t.Context(), s.request(s.admin), dev, operations.Selection{All: true}, strings.Repeat("x", 1000))
			return err
		})
		s.failWithoutLeader(m.send)
		s.beforeNextCommit(func() {
			s.apply(m.stop)
			s.apply(m.end)
		})
		s.reconnect()
		require.False(t, m.isStopped())
		for _, flag := range flags {
			require.False(t, s.servesOn(dev, flag.Key, "user"), flag.Key)
		}
		last, err := fsm.DecodeCommand(s.node.proposals[len(s.node.proposals)-1].Command)
		require.NoError(t, err)
		require.IsType(t, fsm.Commit{}, last, "the kill must be large enough for parts")
	})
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
