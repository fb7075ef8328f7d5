package operations

import (
	"bytes"
	"context"
	"math"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/internal/format/knownfields"
)

// resolvingEndDates returns the builder of a put. The state machine adds the stored dates to a direct put, so only two puts read the
// state: one for a change request, whose diff and merge need the complete definition, and one with dates of keys that it does not list.
func resolvingEndDates(req Request, put fsm.Command, builder commandBuilder) commandBuilder {
	it := definitionOfPut(put)
	dates, listed := it.Dates(), it.Listed(it.Dates())
	if !goesIntoRequest(req.Options) && len(listed) == len(dates) {
		return builder
	}
	return computedCommand(func(state *fsm.State) (fsm.Command, error) {
		c, err := builder.build(state)
		env, ok := state.Environment(fsm.TargetOf(put).Tenant, fsm.TargetOf(put).Environment)
		if err != nil || !ok { // the write reports a missing environment
			return c, err
		}
		if !goesIntoRequest(req.Options) { // a client that removes a key may send its date back
			stored := datedDefinition(env, nil, c).Dates()
			isMeant := func(key string) bool {
				return listed[key] != "" || stored[key] == "" || stored.At(key) != dates.At(key)
			}
			return withDefinition(c, it.WithUntil(dates.Filter(isMeant))), nil
		}
		var extended *fsm.Change
		if !req.Options.GetReplaceChange() {
			extended, _ = env.Change(req.Options.GetChangeId())
		}
		return withStoredEndDates(env, extended, c), nil
	})
}

// definitionOfPut returns the definition in a PutFlag or a PutSegment, and the zero value for any other command.
func definitionOfPut(c fsm.Command) enddate.Item {
	flag, _ := c.(fsm.PutFlag)
	segment, _ := c.(fsm.PutSegment)
	return enddate.Item{Flag: flag.Flag, Segment: segment.Segment}
}

// withDefinition returns a PutFlag or a PutSegment with another definition.
func withDefinition(c fsm.Command, it enddate.Item) fsm.Command {
	switch put := c.(type) {
	case fsm.PutFlag:
		put.Flag = it.Flag
		return put
	case fsm.PutSegment:
		put.Segment = it.Segment
		return put
	}
	return c
}

// withStoredEndDates completes a PutFlag or a PutSegment. extended is the request to which it is added, or nil.
func withStoredEndDates(env *fsm.Environment, extended *fsm.Change, c fsm.Command) fsm.Command {
	return withDefinition(c, definitionOfPut(c).Inherit(datedDefinition(env, extended, c)))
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
		it := definitionOfPut(c)
		if len(it.Dates().Due(now)) == 0 {
			written = append(written, c)
			continue
		}
		stored := fsm.DiffCommand(env, c, math.MaxUint64).Before
		if it = it.WithoutKeys(it.Dates().LeftOut(enddate.InRecord(stored), now)); !bytes.Equal(it.Canonical(), stored) {
			written = append(written, withDefinition(c, it))
		}
	}
	return written
}

// OmitsEndDates reports whether a call comes from a client that does not know end dates. Its exports lack them, so its files remove none.
func OmitsEndDates(ctx context.Context) bool {
	call, ok := connect.CallInfoForHandlerContext(ctx)
	return ok && !knownfields.Has(call.RequestHeader(), knownfields.EndDates)
}
