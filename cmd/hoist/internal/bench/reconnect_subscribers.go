package bench

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/cmd/hoist/internal/processes"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

// reconnectGroup is a set of subscribers that reconnect when their server restarts.
type reconnectGroup struct {
	server    *processes.Server
	key       string // key of the flag to toggle
	on        bool   // last enabled state written
	all       []*resumingSubscriber
	running   sync.WaitGroup
	snapshots atomic.Int64            // snapshots received since the last restart
	rejected  atomic.Int64            // streams rejected since the last restart
	fail      context.CancelCauseFunc // ends the benchmark when a subscriber receives an inconsistent delta
}

// resumingSubscriber tracks its position like a client.Replica, but stores no flags.
type resumingSubscriber struct {
	group    *reconnectGroup
	parts    bool       // the last frame was part of a snapshot; used only by the reader
	mu       sync.Mutex // guards the fields below, which only the reader writes
	epoch    string
	revision uint64
	since    time.Time // when revision was reached
}

// errStreamRejected means that the server is not accepting more streams at the moment.
var errStreamRejected = errors.New("the server is not accepting more streams")

// reached returns the time at which the subscriber reached revision, or the zero time.
func (s *resumingSubscriber) reached(revision uint64) time.Time {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.revision < revision {
		return time.Time{}
	}
	return s.since
}

func (s *resumingSubscriber) reach(epoch string, revision uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if epoch != s.epoch || revision > s.revision {
		s.epoch, s.revision, s.since = epoch, revision, time.Now()
	}
}

// run subscribes until ctx ends, with the same backoff as the Go client.
func (s *resumingSubscriber) run(ctx context.Context) {
	for failures := 0; ctx.Err() == nil; {
		progressed, pause, err := s.follow(ctx)
		if progressed {
			failures = 0
		}
		if err != nil {
			if errors.Is(err, errStreamRejected) {
				s.group.rejected.Add(1)
			}
			pause = client.Backoff(failures)
			failures++
		}
		timing.SleepUntil(ctx, time.Now().Add(pause))
	}
}

// fetchPosition subscribes without a position and reads up to the first progress marker. Other subscribers can start from the resulting
// position.
func (s *resumingSubscriber) fetchPosition(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	frames, stop, err := s.open(ctx)
	if err != nil {
		return err
	}
	defer stop()
	for {
		kind, _, err := s.readFrame(frames)
		if err != nil || kind == tagProgress {
			return err
		}
	}
}

// follow reads one stream to its end. A nil error means that the server sent a go-away, and pause is the delay before reconnecting.
func (s *resumingSubscriber) follow(ctx context.Context) (progressed bool, pause time.Duration, err error) {
	frames, stop, err := s.open(ctx)
	if err != nil {
		return false, 0, err
	}
	defer stop()
	for {
		kind, away, err := s.readFrame(frames)
		if err != nil {
			return progressed, 0, err
		}
		if kind == tagGoAway {
			return progressed, rand.N(max(away, time.Millisecond)), nil
		}
		progressed = true
	}
}

// open sends the request and reads the response header.
func (s *resumingSubscriber) open(ctx context.Context) (frames *bufio.Reader, stop func(), err error) {
	request, err := followPost("", s.epoch, s.revision)
	if err != nil {
		return nil, nil, err
	}
	var dialer net.Dialer
	connection, err := dialer.DialContext(ctx, "tcp", s.group.server.HTTP)
	if err != nil {
		return nil, nil, err
	}
	unwatch := context.AfterFunc(ctx, func() { _ = connection.Close() }) // unblocks the reader
	stop = func() { unwatch(); _ = connection.Close() }                  // the stream is no longer needed
	if _, err = connection.Write(request); err == nil {
		frames, err = openFrames(connection)
	}
	if err != nil {
		stop()
	}
	return frames, stop, err
}

// readFrame reads one message and advances the position. For a go-away, away is the window over which to spread reconnects.
func (s *resumingSubscriber) readFrame(frames *bufio.Reader) (kind byte, away time.Duration, err error) {
	var head [6]byte // the envelope and the first byte of the message
	if _, err := io.ReadFull(frames, head[:]); err != nil {
		return 0, 0, err
	}
	rest := int64(binary.BigEndian.Uint32(head[1:5])) - 1
	kind = head[5]
	newSnapshot := kind == tagSnapshot && !s.parts
	s.parts = kind == tagSnapshot
	if s.parts { // the progress marker after the snapshot carries the position
		if newSnapshot {
			s.group.snapshots.Add(1)
		}
		_, err := io.CopyN(io.Discard, frames, rest)
		return kind, 0, err
	}
	body := append(make([]byte, 0, rest+1), kind)
	body = body[:rest+1]
	if _, err := io.ReadFull(frames, body[1:]); err != nil {
		return 0, 0, err
	}
	if head[0]&lastEnvelope != 0 {
		return kind, 0, endOfStreamError(string(body))
	}
	var m hoistv1.FollowResponse
	if err := proto.Unmarshal(body, &m); err != nil {
		return 0, 0, err
	}
	return kind, time.Duration(m.GetGoAway().GetRetryWithinMs()) * time.Millisecond, s.apply(&m)
}

// endOfStreamError converts a stream's final message to an error.
func endOfStreamError(text string) error {
	if strings.Contains(text, `"resource_exhausted"`) {
		return errStreamRejected
	}
	return errors.New("the server ended the stream: " + text)
}

// apply advances the position for a delta or a progress marker. A delta that starts after the position or in another epoch would leave a
// gap, so it ends the benchmark.
func (s *resumingSubscriber) apply(m *hoistv1.FollowResponse) error {
	if d := m.GetDifference(); d != nil {
		if s.epoch != "" && (d.GetEpoch() != s.epoch || d.GetFrom() > s.revision) {
			err := fmt.Errorf("a delta from revision %d to %d was sent to a subscriber at revision %d", d.GetFrom(), d.GetTo(), s.revision)
			s.group.fail(err)
			return err
		}
		if !d.GetMore() && s.epoch != "" {
			s.reach(d.GetEpoch(), d.GetTo())
		}
	}
	if p := m.GetProgress(); p != nil {
		s.reach(p.GetEpoch(), p.GetRevision())
	}
	return nil
}
