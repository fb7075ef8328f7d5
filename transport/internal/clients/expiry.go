package clients

import (
	"slices"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
)

// streamEndDelay is how long after the expiry of its token a client may still be heard from, until its stream is closed.
const streamEndDelay = 10 * time.Second

// explainExpiredTokens adds the expiry of a token to the reasons of the clients that it has disconnected: those that were last heard from
// at about that time.
func (d *Directory) explainExpiredTokens(scope model.Scope, clients []Client) {
	isDisconnected := func(c Client) bool { return (c.State == Lagging || c.State == Silent) && c.Connections == 0 }
	if !slices.ContainsFunc(clients, isDisconnected) {
		return
	}
	now, tokens := time.Now(), d.indexTokens(scope)
	for i, c := range clients {
		lastHeard := now.Add(-c.Heard)
		for _, t := range tokens[tokenRef{c.tokenID, c.TokenName}] {
			if t.RevokedAt > 0 || !t.RevokedOrExpired(now.UnixMilli()) {
				continue
			}
			end := time.UnixMilli(t.Expires)
			if isDisconnected(c) && lastHeard.After(end.Add(-silentAfter)) && lastHeard.Before(end.Add(streamEndDelay)) {
				clients[i].Reason = "its token " + c.TokenName + " expired at " + end.UTC().Format(time.RFC3339) + "; " + c.Reason
				break
			}
		}
	}
}
