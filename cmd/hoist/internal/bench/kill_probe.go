package bench

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const killInterval = 20 * time.Millisecond

// killProbe kills and unkills a flag, and measures the time until a subscriber has received each change.
type killProbe struct {
	writer    *remote.Node
	tail      time.Duration // how long kills continue after a write, while its delivery and the next snapshot are in progress
	killed    bool
	arrivals  chan timedRevision // closed when the stream ends
	streamErr error              // why the stream ended; set before arrivals is closed
	latest    timedRevision      // the last element read from arrivals
}

// timedRevision is the time at which a revision was sent or received.
type timedRevision struct {
	revision uint64
	at       time.Time
}

// newKillProbe subscribes until ctx ends. The subscriber decodes the frames, but not the definitions in them.
func newKillProbe(ctx context.Context, writer, upstream *remote.Node, tail time.Duration) (*killProbe, error) {
	stream, err := upstream.Sync.Follow(ctx, &hoistv1.FollowRequest{
		Environment: remote.DefaultEnvironment,
		Form:        evaluator.NewestSchemaVersion,
		MemberEdits: true,
	})
	if err != nil {
		return nil, err
	}
	const buffer = 1 << 16 // the kills of 20 minutes, so that the subscriber does not wait for the reader
	p := &killProbe{writer: writer, tail: tail, arrivals: make(chan timedRevision, buffer)}
	go func() {
		defer close(p.arrivals)
		for stream.Receive() {
			if d := stream.Msg().GetDifference(); d != nil && !d.GetMore() {
				p.arrivals <- timedRevision{d.GetTo(), time.Now()}
			} else if s := stream.Msg().GetSnapshot(); s.GetLast() {
				p.arrivals <- timedRevision{s.GetRevision(), time.Now()}
			}
		}
		p.streamErr = cmp.Or(stream.Err(), io.ErrUnexpectedEOF)
	}()
	return p, nil
}

// slowestKill runs write, and returns the longest time from sending a kill or an unkill meanwhile until the subscriber had it.
func (p *killProbe) slowestKill(ctx context.Context, write func() error) (slowest time.Duration, err error) {
	written := make(chan error, 1)
	go func() {
		err := write()
		timing.SleepUntil(ctx, time.Now().Add(p.tail))
		written <- err
	}()
	var sent []timedRevision
	for len(sent) == 0 || len(written) == 0 && err == nil {
		kill := timedRevision{at: time.Now()}
		kill.revision, err = p.toggle(ctx)
		sent = append(sent, kill)
		timing.SleepUntil(ctx, kill.at.Add(killInterval))
	}
	if err = errors.Join(err, <-written); err != nil {
		return 0, err
	}
	for _, kill := range sent {
		for p.latest.revision < kill.revision {
			var open bool
			p.latest, open = <-p.arrivals
			if !open {
				return 0, p.streamErr
			}
		}
		slowest = max(slowest, p.latest.at.Sub(kill.at))
	}
	return slowest, nil
}

// toggle kills or unkills the flag, and returns the revision of the write.
func (p *killProbe) toggle(ctx context.Context) (revision uint64, err error) {
	var response *hoistv1.FlagReceipt
	p.killed = !p.killed
	if p.killed {
		response, err = p.writer.Flags.Kill(ctx, &hoistv1.KillRequest{
			Environment: remote.DefaultEnvironment,
			Key:         firstGrowthFlag,
			Reason:      "benchmark",
		})
	} else {
		response, err = p.writer.Flags.Unkill(ctx, &hoistv1.UnkillRequest{Environment: remote.DefaultEnvironment, Key: firstGrowthFlag})
	}
	return response.GetReceipt().GetRevision(), err
}
