package operations

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

var errStopEnded = errors.New("it was dropped, because it would undo a later unkill, enable, resume or retry")

// sending is the earliest moment at which a mitigation is taken to have been sent. A position in the audit log is not enough, because a
// server that is cut off also lacks earlier events.
type sending struct {
	at       time.Time
	auditSeq uint64 // of an audit event that precedes it, or 0
}

func sentNow(state *fsm.State) sending {
	seq, _ := state.AuditHead()
	return sending{at: time.Now(), auditSeq: seq}
}

// hasCallerLeft reports whether the connection of a request was closed before the server has read it. The server notices that only
// after the request, so this takes a moment.
func hasCallerLeft(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return true
	case <-time.After(100 * time.Millisecond):
		return false
	}
}

// lateMitigation is a mitigation that other writes may have overtaken since its sending. Only one attempt uses it at a time.
type lateMitigation struct {
	original commandBuilder
	actor    model.Actor
	sent     sending

	leftOut []string // the flags whose stops the last attempt has left out
}

// builder returns the builder of an attempt. It leaves out the stops that a write has ended since the sending, and fails with errStopEnded
// if none is left.
func (m *lateMitigation) builder() commandBuilder {
	builder := computedCommand(m.build)
	builder.isLate = true
	return builder
}

func (m *lateMitigation) build(state *fsm.State) (fsm.Command, error) {
	cmd, err := m.original.build(state)
	if err != nil {
		return nil, err
	}
	target := fsm.TargetOf(cmd)
	scope := model.Scope{Tenant: target.Tenant, Environment: target.Environment}
	ends := state.StopEndsAfter(scope, m.actor, m.sent.auditSeq, m.sent.at.UnixMilli())
	var remaining []fsm.Command
	m.leftOut = nil
	for _, part := range unbatched(cmd) {
		ended := ends.UndoneBy(part)
		if len(ended) == 0 {
			remaining = append(remaining, part)
		}
		m.leftOut = append(m.leftOut, ended...)
	}
	switch {
	case len(m.leftOut) == 0:
		return cmd, nil
	case len(remaining) > 0:
		return fsm.Batch{Scope: scope, Commands: remaining}, nil
	case !m.stopsOtherFlags(state, cmd):
		return nil, errStopEnded
	}
	return withExceptions(cmd, m.leftOut), nil
}

// stopsOtherFlags reports whether a single command also acts on flags that are not left out.
func (m *lateMitigation) stopsOtherFlags(state *fsm.State, cmd fsm.Command) bool {
	switch cmd.(type) {
	case fsm.KillRollouts:
		return true
	case fsm.FireTrigger:
		trigger, exists := state.Token(m.actor.Token)
		return exists && slices.ContainsFunc(trigger.Flags, func(flag string) bool { return !slices.Contains(m.leftOut, flag) })
	}
	return false
}

// withExceptions returns a command that selects its own flags, with some flags that it must skip.
func withExceptions(cmd fsm.Command, flags []string) fsm.Command {
	switch c := cmd.(type) {
	case fsm.KillRollouts:
		c.Except = flags
		return c
	case fsm.FireTrigger:
		c.Except = flags
		return c
	}
	return cmd
}
