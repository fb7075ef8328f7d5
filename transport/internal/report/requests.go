package report

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"slices"
	"time"

	"connectrpc.com/connect"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/counter"
)

const (
	requestsInterval  = 5 * time.Second
	maxRequestEntries = 200
)

// Requests returns the counter for the subscriber's own requests.
func (r *Reporter) Requests() *counter.RequestCounter {
	if r == nil {
		return nil
	}
	return &r.requests
}

// AnnounceRequestCounting makes the status report that the application counts requests.
func (r *Reporter) AnnounceRequestCounting() {
	if r != nil {
		r.requests.Announce()
	}
}

// runRequests sends request counts periodically, and once more when ctx ends. sending limits each call.
func (r *Reporter) runRequests(ctx, sending context.Context) {
	for last := false; !last; {
		select {
		case <-time.After(requestsInterval - rand.N(requestsInterval/10)):
		case <-ctx.Done():
			last = true
		}
		r.sendRequests(sending)
	}
}

// sendRequests sends the pending request counts. They are never retried, because a lost report costs both variants alike.
func (r *Reporter) sendRequests(ctx context.Context) {
	select {
	case r.sendingRequests <- struct{}{}:
		defer func() { <-r.sendingRequests }()
	case <-ctx.Done():
		return
	}
	if !r.marked.Load() {
		return
	}
	entries := r.requests.Take(r.client.GetApplication())
	if len(entries) == 0 || r.paused() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for part := range slices.Chunk(entries, maxRequestEntries) {
		_, err := r.cfg.Upstreams()[0].ReportUse(ctx, &hoistv1.ReportUseRequest{Requests: part})
		code := connect.CodeOf(err)
		if (code == connect.CodeInvalidArgument || code == connect.CodePermissionDenied) && !r.requestsRejected.Swap(true) {
			r.cfg.Logger.Warn("request counts were rejected, so rollouts cannot use them", slog.Any("error", err))
		} else {
			r.logFailure(err)
		}
	}
}
