// This file implements --watch for "hoist flag list".

package flagcmd

import (
	"context"
	"encoding/json"
	"fmt"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// flagEvent is one line of `flag list --watch`.
//
//	{"revision":42,"action":"changed","object":"flag","key":"checkout","record":{…}}
type flagEvent struct {
	Revision uint64          `json:"revision"`
	Action   string          `json:"action"` // present, changed or removed
	Object   string          `json:"object"` // flag or segment
	Key      string          `json:"key"`
	Record   json.RawMessage `json:"record,omitempty"` // the served record, without descriptive fields
}

// watchFlags prints the flags and segments of an environment, and then every change.
func watchFlags(ctx context.Context, a *command.App, n *remote.Node) error {
	at := &hoistv1.FollowRequest{Environment: n.Environment, Form: evaluator.NewestSchemaVersion}
	return command.Uninterrupted(ctx,
		command.Streamed(ctx, a, n, false, func(ctx context.Context) (*connect.ServerStreamForClient[hoistv1.FollowResponse], error) {
			return n.Sync.Follow(ctx, at)
		}, func(frame *hoistv1.FollowResponse) (bool, error) {
			advanceCursor(at, frame)
			events, redraw := eventsInFrame(frame)
			if a.RedrawsInPlace() {
				if !redraw {
					return true, nil
				}
				all, err := listFlags(ctx, a, n, &hoistv1.ListFlagsRequest{Environment: n.Environment})
				if err != nil {
					return false, err
				}
				v := flagsView(all)
				a.Redraw(fmt.Sprintf("%s at revision %d, press Ctrl-C to exit", n.Environment, all.GetPosition().GetRevision()),
					v.Header[:5], v.Rows)
				return true, nil
			}
			for _, e := range events {
				if err := showFlagEvent(a, e); err != nil {
					return false, err
				}
			}
			return true, nil
		}))
}

// advanceCursor records where to resume the stream after this frame. Snapshots and large differences arrive in parts, and only the last
// part advances the cursor.
func advanceCursor(at *hoistv1.FollowRequest, frame *hoistv1.FollowResponse) {
	switch {
	case frame.GetSnapshot().GetLast():
		at.Epoch, at.Revision = frame.GetSnapshot().GetEpoch(), frame.GetSnapshot().GetRevision()
	case frame.GetDifference() != nil && !frame.GetDifference().GetMore():
		at.Revision = frame.GetDifference().GetTo()
	case frame.GetProgress() != nil:
		at.Revision = frame.GetProgress().GetRevision()
	}
}

// eventsInFrame returns the events in a frame. redraw is false for frames that change nothing.
func eventsInFrame(frame *hoistv1.FollowResponse) (events []flagEvent, redraw bool) {
	if part := frame.GetSnapshot(); part != nil {
		for _, r := range part.GetRecords() {
			events = append(events, recordEvent("present", r))
		}
		return events, part.GetLast()
	}
	if d := frame.GetDifference(); d != nil {
		for _, r := range d.GetUpserts() {
			events = append(events, recordEvent("changed", r))
		}
		for _, r := range d.GetRemovals() {
			events = append(events, flagEvent{Revision: d.GetTo(), Action: "removed", Object: recordKindText(r.GetKind()), Key: r.GetKey()})
		}
		return events, true
	}
	return nil, false
}

func recordEvent(action string, r *hoistv1.Record) flagEvent {
	return flagEvent{Revision: r.GetRevision(), Action: action, Object: recordKindText(r.GetKind()), Key: r.GetKey(), Record: r.GetBody()}
}

func recordKindText(kind hoistv1.RecordKind) string {
	if kind == hoistv1.RecordKind_RECORD_KIND_SEGMENT {
		return "segment"
	}
	return "flag"
}

func showFlagEvent(a *command.App, e flagEvent) error {
	switch a.Output {
	case "json", "yaml":
		data, err := json.Marshal(e)
		if err != nil {
			return fmt.Errorf("printing an event: %w", err)
		}
		fmt.Fprintln(a.Stdout, string(data))
	case "name":
		a.Print("%s/%s\n", e.Object, e.Key)
	case "wide":
		a.Print("%d\t%s\t%s\t%s\t%s\n", e.Revision, e.Action, e.Object, e.Key, e.Record)
	default:
		a.Print("%d\t%s\t%s\t%s\n", e.Revision, e.Action, e.Object, e.Key)
	}
	return nil
}
