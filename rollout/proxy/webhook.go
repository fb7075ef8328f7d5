package proxy

import (
	"context"
	"fmt"
	"hash/crc32"

	"github.com/hoistflags/hoist/rollout/webhook"
)

// hook posts each split to a receiver, signed, until that answers 2xx. The folder has the last that was sent, so that no older one follows
// it after a restart.
type hook struct {
	sent     Folder
	receiver *webhook.Endpoint
	accepted map[string]*Split // by route, since the start
}

func openWebhook(s Settings) (Output, error) {
	receiver, err := webhook.NewEndpoint(s.URL, s.SecretFile, s.SecretEnv)
	return &hook{sent: Folder(s.Folder), receiver: receiver, accepted: map[string]*Split{}}, err
}

// Read takes the receiver at its word: what it accepted is in effect.
func (h *hook) Read(ctx context.Context) (map[string]State, error) {
	states, err := h.sent.Read(ctx)
	for route, sent := range states {
		state := State{Split: sent.Split, Rewrite: true}
		if accepted := h.accepted[route]; accepted != nil {
			state.Shares, state.Rewrite = accepted.Shares(), accepted.Line() != sent.Split.Line()
		}
		states[route] = state
	}
	return states, err
}

// Write stores first: a receiver may act on a message whose answer is lost.
func (h *hook) Write(ctx context.Context, split *Split) error {
	data, err := split.JSON()
	if err != nil {
		return err
	}
	if err := h.sent.Write(ctx, split); err != nil {
		return err
	}
	// Receivers drop an id that they know, and an edit of the route can give one revision two splits.
	id := fmt.Sprintf("%s-%d-%s-%08x", split.Epoch, split.Revision, split.Route, crc32.ChecksumIEEE(data))
	if err := h.receiver.Post(ctx, id, data); err != nil {
		return fmt.Errorf("the webhook failed: %w", err)
	}
	h.accepted[split.Route] = split
	return nil
}
