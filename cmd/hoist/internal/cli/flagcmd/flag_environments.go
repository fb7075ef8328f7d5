package flagcmd

import (
	"context"
	"encoding/json"
	"fmt"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// fetchFlagInAllEnvironments returns the environments in which the caller can read a flag, in their order, and its state in each.
func fetchFlagInAllEnvironments(ctx context.Context, n *remote.Node, key string) (names []string, states []*hoistv1.FlagState, err error) {
	all, err := n.Envs.List(ctx, &hoistv1.ListEnvironmentsRequest{})
	if err != nil {
		return nil, nil, err
	}
	for _, env := range all.GetEnvironments() {
		response, err := n.Flags.Get(ctx, &hoistv1.GetFlagRequest{Environment: env.GetKey(), Key: key})
		if code := connect.CodeOf(err); code == connect.CodeNotFound || code == connect.CodePermissionDenied {
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		names, states = append(names, env.GetKey()), append(states, response.GetState())
	}
	return names, states, nil
}

// describeOtherEnvironments returns what a flag serves in each environment other than that of n.
func describeOtherEnvironments(ctx context.Context, n *remote.Node, key string) (lines []string) {
	names, states, err := fetchFlagInAllEnvironments(ctx, n, key)
	if err != nil {
		return []string{"unknown: " + failure.From(err).Message}
	}
	for i, name := range names {
		if name == n.Environment {
			continue
		}
		line := name + ": " + servesText(states[i])
		if states[i].GetStatus() == statusKilled {
			line += " (killed)"
		}
		lines = append(lines, line)
	}
	return lines
}

func showFlagInAllEnvironments(ctx context.Context, a *command.App, n *remote.Node, key string) error {
	names, states, err := fetchFlagInAllEnvironments(ctx, n, key)
	if err != nil {
		return err
	}
	if len(names) == 0 {
		return &failure.Error{
			Code:    failure.ExitNotFound,
			Message: fmt.Sprintf("flag %q not found in any environment that you can read", key),
		}
	}
	if a.Output == "json" || a.Output == "yaml" {
		byName := map[string]json.RawMessage{}
		for i, name := range names {
			byName[name], err = output.MessageJSON(states[i])
			if err != nil {
				return err
			}
		}
		return a.ShowJSON(map[string]any{"environments": byName})
	}
	v := flagsView(&hoistv1.ListFlagsResponse{Flags: states})
	v.Header[0], v.Names = "ENV", names
	for i, name := range names {
		v.Rows[i][0] = name
	}
	return a.Show(v)
}
