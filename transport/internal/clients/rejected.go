package clients

import (
	"context"
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// A client whose token is revoked or expired keeps serving its last flags, and keeps calling. Those calls keep its entry alive. The state
// Rejected follows from the entry and the token, so it needs no field in the statuses that servers and edges exchange.

// tracksRejections reports whether a client with an ended token counts as Rejected. An operator's commands are no clients, and anyone could
// fail a wait with a client token, which is public.
func tracksRejections(t *fsm.Token, s *hoistv1.ClientStatus) bool {
	switch {
	case t.ClientsDismissed:
		return false
	case t.Kind == model.TokenAdmin:
		return !s.GetCannotConfirm()
	}
	return t.Kind == model.TokenServer || t.Kind == model.TokenEdge
}

// RecordRejection records a call that was rejected because c.Token is revoked or expired. Of the status that the call carries, it accepts
// only the client's identity and its exit.
func (e *Environment) RecordRejection(c Caller, sent *hoistv1.ClientStatus) {
	s := c.statusOf(sent.GetClient(), sent.GetForm(), sent.GetClient().GetSession() != "")
	if !tracksRejections(c.Token, s) {
		return
	}
	if sent.GetClosing() {
		s.Closing, s.Sequence = true, sent.GetSequence()
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.store(s, time.Now())
}

// endedTokens holds the revoked and expired tokens of a tenant, by ID.
type endedTokens map[string]*fsm.Token

func (d *Directory) findEndedTokens(tenant string) endedTokens {
	ended, now := endedTokens{}, time.Now().UnixMilli()
	for _, t := range d.tokens(tenant) {
		if t.RevokedOrExpired(now) {
			ended[t.ID] = t
		}
	}
	return ended
}

// rejects reports whether a client was in contact within the last minute, and after the end of its token. An open stream counts as contact,
// so there is no gap between the end of the stream and the first rejected call.
func (ended endedTokens) rejects(s *hoistv1.ClientStatus) bool {
	t := ended[s.GetTokenId()]
	if t == nil || !tracksRejections(t, s) {
		return false
	}
	if s.GetConnections() > 0 {
		return true
	}
	sinceContact := time.Duration(s.GetAgeMs()) * time.Millisecond
	if s.GetDisconnectedMs() > 0 {
		sinceContact = min(sinceContact, time.Duration(s.GetDisconnectedMs())*time.Millisecond)
	}
	return sinceContact <= silentAfter && sinceContact <= time.Since(endOf(t))+endTolerance
}

// endTolerance allows for the difference between the leader's clock, which dates a revocation, and this server's.
const endTolerance = 500 * time.Millisecond

// dismisses reports whether an admin has dismissed the clients of a status's token.
func (ended endedTokens) dismisses(s *hoistv1.ClientStatus) bool {
	t := ended[s.GetTokenId()]
	return t != nil && t.ClientsDismissed
}

// endOf returns when an ended token stopped being valid.
func endOf(t *fsm.Token) time.Time {
	if isRevokedBeforeExpiry(t) {
		return time.UnixMilli(t.RevokedAt)
	}
	return time.UnixMilli(t.Expires)
}

func isRevokedBeforeExpiry(t *fsm.Token) bool {
	return t.RevokedAt > 0 && (t.Expires == 0 || t.RevokedAt < t.Expires)
}

// describeEnd returns the reason of a rejected client.
func describeEnd(t *fsm.Token) string {
	verb := " expired at "
	if isRevokedBeforeExpiry(t) {
		verb = " was revoked at "
	}
	return "its token " + tokenName(t) + " [" + t.ID + "]" + verb + endOf(t).UTC().Format(time.RFC3339)
}

// UsersOf returns the clients of an environment that were heard from with a token within the last minute.
func (d *Directory) UsersOf(ctx context.Context, scope model.Scope, tokenID string) []Client {
	return slices.DeleteFunc(d.Connected(ctx, scope).Clients, func(c Client) bool { return c.tokenID != tokenID })
}
