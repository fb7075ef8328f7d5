package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// awaitOwnRevocation runs revoke, and implements --wait if id is the caller's own token. That token cannot read the servers' revisions
// afterwards, so the servers are listed first, and then each is polled until it rejects the token.
func awaitOwnRevocation(ctx context.Context, a *command.App, n *remote.Node, w *command.Writing, id string, revoke func() error) error {
	if !w.Wait || w.DryRun {
		return revoke()
	}
	self, err := n.Tokens.Self(ctx, &hoistv1.SelfRequest{})
	if err != nil || self.GetActor().GetTokenId() != id {
		return revoke() // it reports an invalid token or an unreachable server itself
	}
	members, err := n.Cluster.Members(ctx, &hoistv1.MembersRequest{})
	if connect.CodeOf(err) == connect.CodePermissionDenied {
		w.Wait = false
		if err = revoke(); err == nil {
			a.NoteWaitSkipped()
		}
		return err
	}
	if err != nil {
		return revoke() // it reports that the servers cannot be listed
	}
	// A loopback address may reach a different server, whose rejection would prove nothing.
	unreachable := map[string]error{}
	for _, m := range members.GetMembers() {
		if len(members.GetMembers()) > 1 {
			_, unreachable[m.GetId()] = remote.FetchMemberStatus(ctx, n.Target, m)
		}
	}
	w.Wait = false
	if err := revoke(); err != nil || len(members.GetMembers()) == 1 {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	for _, m := range members.GetMembers() {
		err := unreachable[m.GetId()]
		if err == nil {
			err = awaitRejection(ctx, n.Target, m.GetApiAddr())
		}
		if err != nil {
			return &failure.Error{Code: failure.ExitTimeout, Try: "hoist cluster status, with another token",
				Message: fmt.Sprintf("the token is revoked, but %s (%s) has not confirmed it: %v", m.GetName(), m.GetApiAddr(), err)}
		}
	}
	return nil
}

// awaitRejection polls one server until it rejects the target's token.
func awaitRejection(ctx context.Context, target remote.Target, addr string) error {
	target.Addr, target.OnStale = addr, nil
	n, err := remote.Dial(target)
	if err != nil {
		return err
	}
	for {
		_, err := n.Tokens.Self(ctx, &hoistv1.SelfRequest{})
		if connect.CodeOf(err) == connect.CodeUnauthenticated {
			return nil
		}
		if !timing.SleepUntil(ctx, time.Now().Add(20*time.Millisecond)) {
			return errors.Join(errors.New("it has not rejected the token yet"), err)
		}
	}
}
