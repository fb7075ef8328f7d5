package transport

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/limit"
	"github.com/hoistflags/hoist/transport/rest"
	"github.com/hoistflags/hoist/transport/source"
)

// Which flags are in use, so that those that nobody needs can be found. Evaluations note the flags they read in source.Place.Use;
// followers, who evaluate by themselves, report theirs with SyncService.ReportUse. From time to time each node writes into the log
// what the state does not know yet for today.

// How often a node reports, and in what pieces. A flag is reported at most once a day, whatever is asked.
const (
	useEvery = 10 * time.Minute
	useRoom  = 500 // flags in one entry of the log
	useDay   = 24 * time.Hour
)

// forgetEvery is how soon the memory and the metrics of a deleted environment are freed.
const forgetEvery = 5 * time.Second

// useReporter collects which flags are in use and writes that into the log.
type useReporter struct {
	store  *fsm.Store  // nil on an edge, which only collects
	node   source.Node // likewise
	auth   *auth.Authenticator
	places *source.Places
	logger *slog.Logger

	once sync.Once // starts the loop, or prevents that after stop
	end  func()    // ends the loop and waits for it; nil before start
}

// start begins reporting on a server that has a log. Further calls do nothing.
func (u *useReporter) start() {
	if u.store == nil || u.node == nil {
		return
	}
	u.once.Do(func() {
		ctx, cancel := context.WithCancel(context.Background())
		done := make(chan struct{})
		u.end = func() { cancel(); <-done }
		go func() {
			defer close(done)
			u.run(ctx)
		}()
	})
}

// stop waits for the loop to end. Nothing starts afterwards.
func (u *useReporter) stop() {
	u.once.Do(func() {})
	if u.end != nil {
		u.end()
	}
}

// run tells the log which flags are in use, and forgets deleted environments, until ctx ends.
func (u *useReporter) run(ctx context.Context) {
	tick := time.NewTicker(useEvery)
	defer tick.Stop()
	forget := time.NewTicker(forgetEvery)
	defer forget.Stop()
	for {
		select {
		case <-forget.C:
			u.places.ForgetDeleted()
		case <-tick.C:
			u.flush(ctx)
		case <-ctx.Done():
			return
		}
	}
}

// flush reports every environment once. What cannot be reported is found again with the next evaluation.
func (u *useReporter) flush(ctx context.Context) {
	state := u.store.State()
	for scope, p := range *u.places.Known.Load() {
		env, ok := state.Environment(scope.Tenant, scope.Environment)
		if !ok {
			continue
		}
		today := state.Now() - state.Now()%useDay.Milliseconds()
		// Another node may have reported it today, or this one before a restart.
		old := func(flag string) bool {
			day, ok := env.Used(flag)
			return !ok || day < today
		}
		flags, whole := p.Use.Take()
		flags = slices.DeleteFunc(flags, func(flag string) bool { return !old(flag) })
		day, read := env.ReadWhole()
		c := fsm.NoteUse{Scope: scope, Whole: whole && (!read || day < today)}
		for len(flags) > 0 || c.Whole {
			n := min(len(flags), useRoom)
			c.Flags, flags = flags[:n], flags[n:]
			if err := u.propose(ctx, c); err != nil {
				u.logger.Debug("the use of flags is reported later", "environment", scope.Environment, "error", err)
				break
			}
			c.Whole = false
		}
	}
}

// propose writes one entry. It has no request id: the use of a flag may be noted twice.
func (u *useReporter) propose(ctx context.Context, c fsm.NoteUse) error {
	ctx, cancel := context.WithTimeout(ctx, limit.WriteDeadline)
	defer cancel()
	command, err := fsm.EncodeCommand(c)
	if err != nil {
		return err
	}
	_, err = u.node.Propose(ctx, &fsm.Proposal{Actor: fsm.Actor{Kind: fsm.ActorSystem, ID: "use"}, Command: command})
	return err
}

// maxReported is how many flags one report names.
const maxReported = 10_000

// receive takes in what a follower says was evaluated by it, or by those who follow it. From here it goes the way of
// what is evaluated here.
func (u *useReporter) receive(ctx context.Context, r *hoistv1.ReportUseRequest) (*hoistv1.ReportUseResponse, error) {
	who, err := u.auth.CallerFrom(ctx)
	if err != nil {
		return nil, err
	}
	if len(r.GetFlags()) > maxReported {
		return nil, rest.Malformed("flags", "at most 10,000 keys in one report; send the rest in another")
	}
	scope := who.Scope(r.GetEnvironment())
	p := u.places.Find(scope)
	if p == nil {
		return nil, u.places.Source.Missing(scope)
	}
	// Keys that do not exist are passed over: a follower may be behind, and nobody shall fill the log with names.
	known := p.Live.Snapshot()
	for _, key := range r.GetFlags() {
		if flag, _, ok := known.Flag(key); ok {
			p.Use.Named(flag)
		}
	}
	if r.GetWhole() {
		p.Use.Whole()
	}
	return &hoistv1.ReportUseResponse{}, nil
}

// reportsUse tells whether a follower will say which flags it evaluates. One that has not the right to cannot, whatever it says.
func reportsUse(who auth.Caller, r *hoistv1.FollowRequest) bool {
	return r.GetReportsUse() && who.May(auth.Procedures[hoistv1connect.SyncServiceReportUseProcedure], r.GetEnvironment()) == nil
}
