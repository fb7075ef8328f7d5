package chaos

import (
	"context"
	"time"

	"github.com/hoistflags/hoist/transport/client"
)

// Follow runs the Go SDK's replica against the given nodes and records each state that it holds, until ctx is done.
func Follow(ctx context.Context, w World, h *History, number int, environment string, nodes []string) {
	var addresses []string
	for _, node := range nodes {
		addresses = append(addresses, w.Address(node))
	}
	replica, err := client.OpenReplica(client.ReplicaConfig{Addresses: addresses, HTTPClient: w.HTTP(number), Environment: environment})
	if err != nil {
		h.Mark("failed", "", "cannot open a subscriber: "+err.Error())
		return
	}
	defer replica.Close() //nolint:errcheck // it has nothing to save
	var seen client.Position
	for ctx.Err() == nil {
		// The wait is bounded, because a subscriber also becomes current at the same or a lower revision.
		bounded, cancel := context.WithTimeout(ctx, time.Second)
		_ = replica.Wait(bounded, seen.Epoch, seen.Revision+1) // an error means a timeout
		cancel()
		at, snapshot := replica.Position(), replica.Live().Snapshot()
		if at != replica.Position() || snapshot.Epoch() == "" {
			if !pause(ctx, time.Millisecond) {
				return
			}
			continue // it advanced meanwhile, so position and snapshot may not match
		}
		if at == seen {
			continue
		}
		seen = at
		h.AddFrame(Frame{
			Client:      number,
			At:          h.Now(),
			Environment: environment,
			Epoch:       at.Epoch,
			Revision:    at.Revision,
			Digest:      Digest(snapshot),
			KnownAt:     int64(at.KnownAt.Sub(h.startedAt)),
		})
	}
}
