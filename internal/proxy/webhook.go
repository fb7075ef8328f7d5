package proxy

import (
	"context"
	"fmt"
	"hash/crc32"

	"github.com/hoistflags/hoist/internal/notify/webhook"
)

// webhookOutput posts each split, signed, to a receiver until the response is 2xx. It stores the last split that was sent, so that no older
// one is sent after a restart.
type webhookOutput struct {
	sent     Folder
	receiver *webhook.Endpoint
	accepted map[string]*Split // by route: the last split that the receiver accepted since startup
}

func openWebhook(s Settings) (Output, error) {
	receiver, err := webhook.NewEndpoint(s.URL, s.SecretFile, s.SecretEnv)
	return &webhookOutput{sent: Folder(s.Folder), receiver: receiver, accepted: map[string]*Split{}}, err
}

// Read treats a split that the receiver accepted as active.
func (o *webhookOutput) Read(ctx context.Context) (map[string]State, error) {
	states, err := o.sent.Read(ctx)
	for route, sent := range states {
		state := State{Split: sent.Split, Rewrite: true}
		if accepted := o.accepted[route]; accepted != nil {
			state.Shares, state.Rewrite = accepted.Shares(), accepted.Line() != sent.Split.Line()
		}
		states[route] = state
	}
	return states, err
}

// Write stores the split before sending it, because a receiver may act on a request whose response is lost.
func (o *webhookOutput) Write(ctx context.Context, split *Split) error {
	data, err := split.JSON()
	if err != nil {
		return err
	}
	if err := o.sent.Write(ctx, split); err != nil {
		return err
	}
	// Receivers deduplicate by ID, and an edit of the route can produce two splits with one revision, so the ID includes a checksum.
	id := fmt.Sprintf("%s-%d-%s-%08x", split.Epoch, split.Revision, split.Route, crc32.ChecksumIEEE(data))
	if err := o.receiver.Post(ctx, id, data); err != nil {
		return fmt.Errorf("the webhook failed: %w", err)
	}
	o.accepted[split.Route] = split
	return nil
}
