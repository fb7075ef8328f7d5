package flagfiles

import (
	"context"
	"strings"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Apply sends an apply. For a server that stores no records of files, it removes the fields of r that only describe the record.
func Apply(ctx context.Context, n *remote.Node, r *hoistv1.ApplyRequest) (*hoistv1.ApplyResponse, error) {
	return sendToAnyRelease(ctx, n.Manifest.Apply, r, func() { r.Source, r.OneTime = "", false })
}

// Diff is Apply for a diff.
func Diff(ctx context.Context, n *remote.Node, r *hoistv1.DiffRequest) (*hoistv1.DiffResponse, error) {
	return sendToAnyRelease(ctx, n.Manifest.Diff, r, func() { r.Source = "" })
}

func sendToAnyRelease[Request interface{ GetKeepDrift() bool }, Response any](
	ctx context.Context, call func(context.Context, Request) (*Response, error), r Request, removeOptionalFields func(),
) (*Response, error) {
	response, err := call(ctx, r)
	// Released servers have no code of their own for this error.
	if connect.CodeOf(err) != connect.CodeInvalidArgument || !strings.Contains(err.Error(), ": unknown field") {
		return response, err
	}
	if r.GetKeepDrift() {
		return nil, failure.New("upgrade the servers; docs/operations/upgrade.md explains how",
			"the server cannot keep drift, because it runs an older release; nothing was written")
	}
	removeOptionalFields()
	return call(ctx, r)
}

// Warnings returns the messages of the warnings of one kind.
func Warnings(all []*hoistv1.ManifestWarning, kind string) (messages []string) {
	for _, w := range all {
		if w.GetKind() == kind {
			messages = append(messages, w.GetMessage())
		}
	}
	return messages
}

// ShownWarnings returns the warnings that are not informational.
func ShownWarnings(all []*hoistv1.ManifestWarning) (shown []output.ServerWarning) {
	for _, w := range all {
		if !w.GetInformational() {
			shown = append(shown, output.NewWarning(w.GetMessage(), w.GetGroup()))
		}
	}
	return shown
}
