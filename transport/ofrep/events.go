package ofrep

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/reconnect"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/source"
)

// commentEvery is the keep-alive interval of an idle event stream, well below the inactivity delay that clients are given.
const commentEvery = 15 * time.Second

// repeatBounds delimits the intervals after a change in each of which a stream repeats its event, because OFREP does not oblige a provider
// to retry a failed refetch. Every stream repeats a kill or a disable. A rate-limited stream repeats every change, because all clients
// refetch at the first event, and the limit rejects some of them.
var repeatBounds = [...]time.Duration{time.Second, 5 * time.Second, 20 * time.Second, 80 * time.Second}

// repeatWhilePeerLags is how long after a change each keep-alive repeats the event while another server may be missing writes. A load
// balancer can send the client's refetch to that server, which rejects it.
const repeatWhilePeerLags = 150 * time.Second

// serveEvents serves the event stream. It sends one event with the latest position whenever the scope changes, so missed events coalesce.
//
// A browser's EventSource reconnects when a stream ends, but gives up permanently on any status other than 200. A temporary error is
// therefore sent as a stream that ends immediately. OpenFeature's web provider treats every end of stream as an error, so a healthy stream
// stays open for as long as its token is valid.
func (hd *Handler) serveEvents(w http.ResponseWriter, r *http.Request) {
	paced := limit.NewStreamWriter(w)
	defer paced.End()
	query := r.URL.Query()
	v, err := hd.admitListener(r.Context(), query)
	if err != nil {
		if known := apierror.From(err); known != nil && isRetryable(known.Kind) {
			reconnect.After(known.Kind, w.Header())
			hd.retryLater(paced, r)
		} else {
			hd.unauthorized(w, "")
		}
		return
	}
	defer v.leave()
	restrictOrigin(w.Header(), v.token)
	ctx, end := hd.Auth.Streams.Guard(r.Context(), v.token)
	defer end()
	ctx, cancel := hd.Streams.UntilClose(ctx)
	defer cancel()
	start := auth.Header(r.Header, "Last-Event-Id", query.Get("since"))
	s := eventStream{
		out:      paced,
		env:      v.env,
		client:   v.client,
		limited:  v.token != nil && v.token.Rate != nil,
		notified: hd.Meters.Notified.Observe,
		polls:    hd.Environments.Federated[v.env.Scope] != nil,
		evictor:  hd.Evictor,

		peerMayLag: hd.PeerMayLag,
	}
	if s.evictor != nil {
		s.evictor.CloseWithStream(w.Header(), r.ProtoMajor)
		s.shouldEvict = s.evictor.ForStream()
	} else {
		s.mustEnd = reconnect.WhileCutOff(w.Header(), func() time.Duration { return hd.Environments.Source.Age(v.env.Scope) })
	}
	hd.openStream(paced, v.env.Scope, retrySoonMs)
	snapshot := v.env.Live.Snapshot()
	s.begin(snapshot, start, cmp.Or(query.Get("since"), start))
	s.run(ctx, v.env.Live, snapshot)
}

// listener is the client of an event stream.
type listener struct {
	token  *auth.Token
	env    *source.ServedEnvironment // the subscribed environment
	client bool
	leave  func() // releases the stream slot
}

// admitListener authenticates and admits an event stream from its URL parameters.
func (hd *Handler) admitListener(ctx context.Context, query url.Values) (l listener, err error) {
	if err := source.CaughtUp(ctx, hd.Environments.Source); err != nil {
		return l, err
	}
	token, pass, err := hd.verify(query.Get("st"), query.Get("since"), time.Now())
	if err != nil {
		return l, err
	}
	l.token, l.client = pass, token.client()
	l.env, err = hd.Environments.For(token.scope, auth.Caller{Token: pass}.View().Filter)
	if err != nil {
		return l, err
	}
	l.leave, err = hd.Streams.Open("sse", l.client)
	return l, err
}

// retryLater sends an empty stream with a retry delay. It allows every origin, which is safe because the stream has no data. A server that
// has not loaded its tokens knows no origins, and a browser gives up on a response that fails CORS.
func (hd *Handler) retryLater(w *limit.Writer, r *http.Request) {
	if origin := r.Header["Origin"]; len(origin) == 1 {
		w.Header()["Access-Control-Allow-Origin"] = origin
		delete(w.Header(), "Access-Control-Expose-Headers")
	}
	hd.openStream(w, model.Scope{}, retryLaterMs)
}

// Minimum EventSource retry delays in milliseconds, after a broken stream and after a temporary rejection. The actual delay is jittered up
// to three times as long, so that clients do not reconnect together.
const (
	retrySoonMs  = 1000
	retryLaterMs = 5000
)

// isRetryable reports whether a request that failed with kind may succeed later.
func isRetryable(kind model.Kind) bool {
	status := apierror.Status(kind)
	return status == http.StatusServiceUnavailable || status == http.StatusTooManyRequests
}

// openStream flushes the header and first bytes, so that the client sees the connection as open.
func (hd *Handler) openStream(w *limit.Writer, scope model.Scope, retry int) {
	h := w.Header()
	hd.stampHeaders(h, scope)
	h["Content-Type"] = []string{"text/event-stream"}
	h["Cache-Control"] = []string{"no-store, no-transform"}
	h["X-Accel-Buffering"] = []string{"no"}
	w.WriteHeader(http.StatusOK)
	w.Write(fmt.Appendf(nil, "retry: %d\n:\n\n", retry+rand.IntN(2*retry))) //nolint:errcheck // failed remembers it
	w.Flush()
}

// eventStream is one open stream.
type eventStream struct {
	out      *limit.Writer
	client   bool        // restricted to client-visible flags
	polls    bool        // federated sources emit no changes, so each keep-alive is a refetch event
	limited  bool        // the token has a rate limit
	repeats  []time.Time // when to send the last event again, in ascending order
	buffer   []byte
	env      *source.ServedEnvironment
	sent     *contentVersion // the version that the client has
	notified func(seconds float64)

	mustEnd       func() bool        // only on an edge; see reconnect.WhileCutOff
	evictor       *reconnect.Evictor // only on a server
	shouldEvict   func() bool        // from evictor
	evictionCheck time.Time          // when to query the evictor next

	peerMayLag func() bool // may be nil
	changedAt  time.Time   // when the last change was announced
}

// run sends events until ctx ends or a write fails. After 15 s without a change it sends a comment, which keeps proxies from closing the
// connection and detects a dead client.
func (s *eventStream) run(ctx context.Context, live *evaluator.Live, snapshot *evaluator.Snapshot) {
	for due := time.Now().Add(commentEvery); !s.out.Failed.Load() && !s.isEvicted(); {
		quiet, cancel := context.WithDeadline(ctx, s.nextWake(due))
		next, err := live.Wait(quiet, snapshot)
		cancel()
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			snapshot = next
		}
		now := time.Now()
		switch {
		case !s.sent.describes(snapshot, s.client):
			// after a restore, the delay would be the backup's age
			if snapshot.Epoch() == s.sent.epoch && snapshot.Branch() == s.sent.branch {
				s.notified(time.Since(time.UnixMilli(snapshot.ChangedAt())).Seconds())
			}
			before := s.sent
			s.notifyChange(snapshot)
			if s.sent.branch != before.branch || s.sent.stopsFlagSince(before.position()) {
				s.scheduleRepeats()
			}
		case len(s.repeats) > 0 && !now.Before(s.repeats[0]):
			s.repeats = s.repeats[1:]
			s.notify(snapshot)
			continue // a repeat must not postpone the check for a partition
		case !now.Before(due): // changes invisible to this client must not postpone the keep-alive
			if s.mustEnd != nil && s.mustEnd() {
				return
			}
			if s.polls || s.refetchMayHaveFailed(now) {
				s.notify(snapshot)
			} else {
				s.write([]byte(":\n\n"))
			}
		default:
			continue
		}
		due = now.Add(commentEvery)
	}
}

// refetchMayHaveFailed reports whether a keep-alive must repeat a recent change.
func (s *eventStream) refetchMayHaveFailed(now time.Time) bool {
	return now.Sub(s.changedAt) <= repeatWhilePeerLags && s.peerMayLag != nil && s.peerMayLag()
}

// nextWake returns the time of the next keep-alive, repeat or eviction check.
func (s *eventStream) nextWake(keepAlive time.Time) time.Time {
	wake := keepAlive
	if len(s.repeats) > 0 && s.repeats[0].Before(wake) {
		wake = s.repeats[0]
	}
	if s.evictor != nil && s.evictionCheck.Before(wake) {
		wake = s.evictionCheck
	}
	return wake
}

// isEvicted runs the eviction check if it is due.
func (s *eventStream) isEvicted() bool {
	if s.evictor == nil || time.Now().Before(s.evictionCheck) {
		return false
	}
	s.evictionCheck = s.evictor.NextCheck()
	return s.shouldEvict()
}

// begin announces a change that the client has missed. announced is the ID of the client's last event, and any ID other than the current
// one counts as missed. fetched is the ID of the last flags that the client is known to have: its refetch may have failed together with
// its previous stream.
func (s *eventStream) begin(snapshot *evaluator.Snapshot, announced, fetched string) {
	if s.evictor != nil {
		s.evictionCheck = s.evictor.NextCheck()
	}
	s.sent = versionOf(s.env, snapshot, s.client)
	if announced != "" && announced != s.sent.id {
		s.notifyChange(snapshot)
	}
	if fetched != "" && fetched != s.sent.id && s.sent.stopsFlagSince(fetched) {
		s.scheduleRepeats()
	}
}

// notifyChange sends the event for a change.
func (s *eventStream) notifyChange(snapshot *evaluator.Snapshot) {
	s.notify(snapshot)
	s.changedAt = time.Now()
	if s.limited {
		s.scheduleRepeats()
	}
}

// scheduleRepeats replaces the repeats of an earlier change.
func (s *eventStream) scheduleRepeats() {
	now := time.Now()
	s.repeats = make([]time.Time, len(repeatBounds)-1)
	for i := range s.repeats {
		s.repeats[i] = now.Add(repeatBounds[i] + rand.N(repeatBounds[i+1]-repeatBounds[i]))
	}
}

// notify sends an event with the latest position. Clients return the id as Last-Event-ID when they reconnect, and the etag as
// flagConfigEtag when they refetch, which makes the server wait for that revision.
func (s *eventStream) notify(snapshot *evaluator.Snapshot) {
	s.sent = versionOf(s.env, snapshot, s.client)
	b := append(s.buffer[:0], "id: "...)
	b = append(b, s.sent.id...)
	b = append(b, "\nevent: message\ndata: {\"type\":\"refetchEvaluation\",\"etag\":\"\\\""...)
	b = append(b, s.sent.position()...)
	b = append(b, "\\\"\",\"lastModified\":"...)
	b = strconv.AppendInt(b, snapshot.ChangedAt()/1000, 10)
	b = append(b, "}\n\n"...)
	s.buffer = b
	s.write(b)
}

// write writes and flushes b. s.out records a failure, which ends the stream.
func (s *eventStream) write(b []byte) {
	s.out.Write(b) //nolint:errcheck // failed remembers it
	s.out.Flush()
}
