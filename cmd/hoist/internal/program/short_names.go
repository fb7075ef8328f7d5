// This file lets commands take a rollout's flag or a token's name instead of its ID, and a part of the ID of a change request or a
// promotion.

package program

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"
	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// idFinder returns the IDs that a name can mean. It returns none if the name is an ID itself or if the lookup fails, because the command
// then reports its own error, or retries. If there are several IDs, each may be followed by a description.
type idFinder func(ctx context.Context, n *remote.Node, name string) []string

// minIDPart is the length of the shortest part of an ID. A shorter one could match by accident.
const minIDPart = 4

// mitigationLookupTime is how long a pause or an abort waits for the leader to confirm the rollouts of a flag.
const mitigationLookupTime = time.Second

// addShortNames makes c and its subcommands replace short names by IDs before they run.
func addShortNames(a *command.App, c *cobra.Command) {
	for _, child := range c.Commands() {
		addShortNames(a, child)
	}
	var find idFinder
	if words := strings.Fields(c.Use); len(words) > 1 && strings.Trim(words[1], "[]") == "ID" {
		switch c.Parent().Name() {
		case "rollout":
			find, c.Use = findRollouts, strings.Replace(c.Use, " ID", " ID|FLAG", 1)
		case "change":
			find = findChanges
		case "promotion":
			find = findPromotions
		case "token":
			find, c.Use = findTokens, strings.Replace(c.Use, "ID", "ID|NAME", 1)
		}
	}
	request := c.Flags().Lookup("edit-change")
	if find == nil && request == nil {
		return
	}
	inner := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if find != nil && len(args) > 0 {
			args = slices.Clone(args)
			a.Target.PreparesMitigation = cmd.Parent().Name() == "rollout" && remote.StopsRollout(cmd.Name())
			if args[0], err = resolveID(cmd.Context(), a, find, args[0]); err != nil {
				return err
			}
		}
		if request != nil && request.Changed {
			id, err := resolveID(cmd.Context(), a, findChanges, request.Value.String())
			if err != nil {
				return err
			}
			_ = request.Value.Set(id) // a string option accepts any value
		}
		return inner(cmd, args)
	}
}

// resolveID returns the only ID that name can mean, or name itself if there is none.
func resolveID(ctx context.Context, a *command.App, find idFinder, name string) (string, error) {
	target := a.Target
	target.Timeout = min(a.Timeout, 10*time.Second) // with --wait, --timeout limits the whole wait
	if err := target.Resolve(a.Variables); err != nil {
		return "", err
	}
	n, err := remote.Dial(target)
	if err != nil {
		return "", err
	}
	defer a.Progress("waiting for the server")()
	switch ids := find(ctx, n, name); len(ids) {
	case 0:
		return name, nil
	case 1:
		return ids[0], nil
	default:
		return "", &failure.Error{Code: failure.ExitUsage, Message: fmt.Sprintf("%q is ambiguous: it matches %d IDs", name, len(ids)),
			Try: "one of " + strings.Join(ids[:min(len(ids), 10)], ", ")}
	}
}

// findRollouts returns the rollouts of a flag that have not ended, or else its newest one.
func findRollouts(ctx context.Context, n *remote.Node, flag string) (ids []string) {
	request := &hoistv1.ListRolloutsRequest{Environment: n.Environment, Flag: flag}
	list, err := n.Rollouts.List(ctx, request)
	if err != nil || flag == "" || len(list.GetRollouts()) == 0 {
		return nil
	}
	if _, err := n.Rollouts.Get(ctx, &hoistv1.GetRolloutRequest{Environment: n.Environment, Id: flag}); err == nil {
		return nil
	}
	// A server that lags could name an earlier rollout. Without a quorum the local list must do, and the command warns if it is stale.
	request.Read = &hoistv1.ReadOptions{Consistency: hoistv1.Consistency_CONSISTENCY_LINEARIZABLE}
	if n.PreparesMitigation { // only the write can hasten an election, so it must not wait for one
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, mitigationLookupTime)
		defer cancel()
	}
	if current, err := n.Rollouts.List(ctx, request); err == nil && len(current.GetRollouts()) > 0 {
		list = current
	}
	for _, r := range list.GetRollouts() {
		if model.Phase(r.GetPhase()).Live() {
			ids = append(ids, r.GetId())
		}
	}
	if len(ids) == 0 {
		return []string{list.GetRollouts()[0].GetId()}
	}
	return ids
}

// findTokens returns the valid tokens with a name, or none if a token has that name as its ID.
func findTokens(ctx context.Context, n *remote.Node, name string) (ids []string) {
	if name == "" || strings.Contains(name, "hst_") { // a pasted secret is not sent
		return nil
	}
	if _, err := n.Tokens.Get(ctx, &hoistv1.GetTokenRequest{Id: name}); failure.DetailCode(err) != string(model.KindNotFound) {
		return nil
	}
	list, _ := n.Tokens.List(ctx, &hoistv1.ListTokensRequest{}) // see idFinder
	var described []string
	for _, token := range list.GetTokens() {
		if token.GetName() == name {
			ids = append(ids, token.GetId())
			described = append(described, token.GetId()+" (created "+output.Time(token.GetCreatedAt())+")")
		}
	}
	if len(ids) > 1 {
		return described
	}
	return ids
}

func isIDPart(name string) bool { return len(name) >= minIDPart && uuid.Validate(name) != nil }

func findChanges(ctx context.Context, n *remote.Node, part string) []string {
	if !isIDPart(part) {
		return nil
	}
	list, err := n.Changes.List(ctx, &hoistv1.ListChangesRequest{})
	if err != nil {
		return nil
	}
	return idsContaining(list.GetChanges(), part)
}

func findPromotions(ctx context.Context, n *remote.Node, part string) []string {
	if !isIDPart(part) {
		return nil
	}
	var all []*hoistv1.Promotion
	for request := (&hoistv1.ListPromotionsRequest{}); ; {
		page, err := n.Promotes.List(ctx, request)
		if err != nil {
			return nil
		}
		all = append(all, page.GetPromotions()...)
		request.PageToken = page.GetNextPageToken()
		if request.PageToken == "" {
			return idsContaining(all, part)
		}
	}
}

// idsContaining returns the IDs that contain part, or none if part is a whole ID.
func idsContaining[T interface{ GetId() string }](objects []T, part string) (ids []string) {
	for _, object := range objects {
		if object.GetId() == part {
			return nil
		}
		if strings.Contains(object.GetId(), part) {
			ids = append(ids, object.GetId())
		}
	}
	return ids
}
