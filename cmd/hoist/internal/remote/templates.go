package remote

import (
	"context"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// RequireTemplates fails if the server is of a release without templates, which would ignore them in a request. Other errors are left to
// that request.
func RequireTemplates(ctx context.Context, n *Node) error {
	_, err := n.Templates.List(ctx, &hoistv1.ListTemplatesRequest{Environment: n.Environment})
	if connect.CodeOf(err) == connect.CodeUnimplemented {
		return failure.New("upgrade the servers; docs/operations/upgrade.md explains how",
			"the server does not support plan templates; nothing was written")
	}
	return nil
}
