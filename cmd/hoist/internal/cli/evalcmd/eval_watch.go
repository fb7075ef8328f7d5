// This file implements --watch for "hoist eval".

package evalcmd

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// watchEvaluations prints the results for one context, and then every change, until it is interrupted.
func watchEvaluations(ctx context.Context, a *command.App, n *remote.Node, evalContext *structpb.Struct, keys []string) error {
	current := map[string]*hoistv1.Evaluation{}
	return command.Uninterrupted(ctx,
		command.Streamed(ctx, a, n, false, func(ctx context.Context) (*connect.ServerStreamForClient[hoistv1.WatchResponse], error) {
			return n.Eval.Watch(ctx, &hoistv1.WatchRequest{Environment: n.Environment, Context: evalContext, Keys: keys})
		}, func(event *hoistv1.WatchResponse) (bool, error) {
			if event.GetReset_() && len(keys) == 1 && len(event.GetEvaluations()) == 0 {
				a.Notef("warning: flag %s not found in %s; its result is printed once it exists", keys[0], n.Environment)
			}
			if !reduceToChanges(event, current) {
				return true, nil
			}
			for _, e := range event.GetEvaluations() {
				current[e.GetKey()] = e
			}
			for _, key := range event.GetRemoved() {
				delete(current, key)
			}
			return true, showWatchUpdate(a, event, current)
		}))
}

// reduceToChanges converts a reset event to its difference from current, and reports whether there is anything to print. Every stream
// starts with a reset, but after a reconnect only the changes should be printed.
func reduceToChanges(event *hoistv1.WatchResponse, current map[string]*hoistv1.Evaluation) bool {
	if !event.GetReset_() || len(current) == 0 {
		return true
	}
	removed := maps.Clone(current)
	event.Evaluations = slices.DeleteFunc(event.GetEvaluations(), func(e *hoistv1.Evaluation) bool {
		known := removed[e.GetKey()]
		delete(removed, e.GetKey())
		return proto.Equal(known, e)
	})
	event.Reset_, event.Removed = false, slices.Sorted(maps.Keys(removed))
	return len(event.Evaluations)+len(event.Removed) > 0
}

// showWatchUpdate redraws all current values in a terminal, and prints only the changes elsewhere.
func showWatchUpdate(a *command.App, event *hoistv1.WatchResponse, current map[string]*hoistv1.Evaluation) error {
	if a.RedrawsInPlace() {
		all := make([]*hoistv1.Evaluation, 0, len(current))
		for _, key := range slices.Sorted(maps.Keys(current)) {
			all = append(all, current[key])
		}
		v := evaluationsView(all)
		a.Redraw(fmt.Sprintf("revision %d, press Ctrl-C to exit", event.GetPosition().GetRevision()), v.Header[:5], v.Rows)
		return nil
	}
	if a.Output == "json" || a.Output == "yaml" {
		return printWatchEventJSON(a, event)
	}
	for _, e := range event.GetEvaluations() {
		a.Print("%d\t%s\t%s\t%s\t%s\n",
			event.GetPosition().GetRevision(), e.GetKey(), output.Value(e.GetValue()), e.GetVariant(), e.GetReason())
	}
	for _, key := range event.GetRemoved() {
		a.Print("%d\t%s\tremoved\n", event.GetPosition().GetRevision(), key)
	}
	return nil
}

// printWatchEventJSON prints one event as one line of JSON.
func printWatchEventJSON(a *command.App, event *hoistv1.WatchResponse) error {
	data, err := output.MessageJSON(event)
	if err != nil {
		return err
	}
	fmt.Fprintln(a.Stdout, string(data))
	return nil
}
