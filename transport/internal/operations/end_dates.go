package operations

import (
	"bytes"
	"context"
	"fmt"
	"math"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/knownfields"
	"github.com/hoistflags/hoist/internal/replay/enddate"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// keepingEndDates builds the put of a flag or segment with the stored dates that it omits.
func keepingEndDates(req Request, builder commandBuilder) commandBuilder {
	return computedCommand(func(state *fsm.State) (fsm.Command, error) {
		c, err := builder.build(state)
		if err != nil {
			return nil, err
		}
		env, ok := state.Environment(fsm.TargetOf(c).Tenant, fsm.TargetOf(c).Environment)
		if !ok {
			return c, nil // the write reports it
		}
		var extended *fsm.Change
		if !req.Options.GetReplaceChange() {
			extended, _ = env.Change(req.Options.GetChangeId())
		}
		if c = withStoredEndDates(env, extended, c); !goesIntoRequest(req.Options) {
			markRemovedEndDates(c, datedDefinition(env, nil, c).Dates())
		}
		return c, nil
	})
}

// markRemovedEndDates gives evaluator.NoEndDate to the keys whose stored dates a put removes, so that the state machine can tell them from
// the dates of a concurrent write. c is a result of withStoredEndDates, which has copied the definition if any date is stored.
func markRemovedEndDates(c fsm.Command, stored enddate.Dates) {
	if len(stored) == 0 {
		return
	}
	switch put := c.(type) {
	case fsm.PutFlag:
		put.Flag.Until = enddate.Dates(put.Flag.Until).Replacing(enddate.Of(put.Flag).Listed(stored))
	case fsm.PutSegment:
		put.Segment.Until = enddate.Dates(put.Segment.Until).Replacing(enddate.Of(put.Segment).Listed(stored))
	}
}

// withStoredEndDates completes a PutFlag or a PutSegment. extended is the request to which it is added, or nil.
func withStoredEndDates(env *fsm.Environment, extended *fsm.Change, c fsm.Command) fsm.Command {
	switch stored := datedDefinition(env, extended, c); put := c.(type) {
	case fsm.PutFlag:
		put.Flag = enddate.Of(put.Flag).Inherit(stored).Flag
		return put
	case fsm.PutSegment:
		put.Segment = enddate.Of(put.Segment).Inherit(stored).Segment
		return put
	}
	return c
}

// datedDefinition returns the definition that a put replaces: the version in the extended request, or else the stored one. It does not
// decode a stored definition without dates.
func datedDefinition(env *fsm.Environment, extended *fsm.Change, put fsm.Command) enddate.Item {
	if extended != nil {
		for _, held := range netCommands(env, extended) {
			if held == nil || targetNode(held) != targetNode(put) {
				continue
			}
			if after := fsm.DiffCommand(env, held, extended.Base).After; len(after.Flags) > 0 {
				return enddate.Of(after.Flags[0])
			} else if len(after.Segments) > 0 {
				return enddate.Of(after.Segments[0])
			}
		}
	}
	target := fsm.TargetOf(put)
	if stored, ok := env.Flag(target.Key); ok && target.Object == model.ObjectFlag && len(enddate.InRecord(stored.Record)) > 0 {
		return enddate.Of(stored.Flag())
	}
	if target.Object == model.ObjectSegment && len(env.PendingEndDates(targetNode(put))) > 0 {
		stored, _ := env.Segment(target.Key) // it has dates, so it exists
		return enddate.Of(stored.Segment())
	}
	return enddate.Item{}
}

// withoutEndedKeys returns commands as they would be written at the time now, in unix ms, for a diff. It omits the puts that would only
// add expired keys.
func withoutEndedKeys(env *fsm.Environment, commands []fsm.Command, now int64) (written []fsm.Command) {
	for _, c := range commands {
		flag, _ := c.(fsm.PutFlag)
		segment, _ := c.(fsm.PutSegment)
		it := enddate.Item{Flag: flag.Flag, Segment: segment.Segment}
		if len(it.Dates().Due(now)) == 0 {
			written = append(written, c)
			continue
		}
		stored := fsm.DiffCommand(env, c, math.MaxUint64).Before
		switch it = it.WithoutKeys(it.Dates().LeftOut(enddate.InRecord(stored), now)); {
		case bytes.Equal(it.Canonical(), stored):
		case it.Flag != nil:
			written = append(written, fsm.PutFlag{Scope: flag.Scope, Flag: it.Flag})
		default:
			written = append(written, fsm.PutSegment{Scope: segment.Scope, Segment: it.Segment})
		}
	}
	return written
}

// omitsEndDates reports whether a call comes from a client that does not know end dates. Its exports lack them, so its files remove none.
func omitsEndDates(ctx context.Context) bool {
	call, ok := connect.CallInfoForHandlerContext(ctx)
	return ok && !knownfields.Has(call.RequestHeader(), knownfields.EndDates)
}

// endDateWarnings names the keys that a write leaves out, and those that it makes permanent as a side effect. startAt may be empty.
func endDateWarnings(state *fsm.State, c fsm.Command, startAt string) (warnings problem.List) {
	const maxItems = 20
	notices := state.EndDateNotices(c, max(currentTime(state).UnixMilli(), enddate.Parse(startAt)))
	for _, n := range notices[:min(len(notices), maxItems)] {
		if len(n.LeftOut) > 0 {
			warnings = append(warnings, problem.New(problem.EndDatePassed, "%s", leftOutText(n.Node, n.LeftOut)))
		}
		if len(n.Removed) > 0 {
			warnings = append(warnings, problem.New(problem.EndDateRemoved,
				"%s loses the end date of %s, because the copied version has none; set the date again with --until",
				nodeText(n.Node), datedKeysText(n.Removed)))
		}
	}
	if more := len(notices) - maxItems; more > 0 {
		warnings = append(warnings, problem.New(problem.EndDatePassed, "%d more items lose expired keys or end dates", more))
	}
	return warnings
}

func leftOutText(node string, dates enddate.Dates) string {
	return fmt.Sprintf("%s leaves out %s, whose end date is before this write; to add a key again, give it a later date or none",
		nodeText(node), datedKeysText(dates))
}

func datedKeysText(dates enddate.Dates) string {
	const maxKeys = 5
	var texts []string
	for _, key := range dates.Keys() {
		texts = append(texts, fmt.Sprintf("%.80q (%s)", key, dates[key]))
	}
	return joinFirst(texts, maxKeys)
}
