package proxy

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// callTimeout is the timeout of one call of an Output. It bounds how long a kill can wait behind that call.
const callTimeout = 5 * time.Second

// reconciler brings one proxy to the desired state of its routes.
type reconciler struct {
	*Reconciler
	proxy   Proxy
	seen    map[string]confirmed    // by route
	windows map[string]*window      // by route
	targets map[string]knownTargets // by route
	branch  uint64                  // of the snapshot of the current pass; see evaluator.Snapshot.Branch
}

func newReconciler(k *Reconciler, p Proxy) *reconciler {
	return &reconciler{Reconciler: k, proxy: p, seen: map[string]confirmed{}, windows: map[string]*window{},
		targets: map[string]knownTargets{}}
}

// confirmed is this edge's latest split that was observed on the proxy.
type confirmed struct {
	line     string
	branch   uint64
	incident string // describes a different split that was found and replaced; reported until the next split
}

// desiredRoute is a route with its desired split, or with the error that prevents one.
type desiredRoute struct {
	Route
	split *Split
	err   error
}

// desiredRoutes returns the proxy's routes in the order in which to apply them. Routes that send all traffic to one target come first, the
// newest in front, so that a kill never waits for another route.
func (r *reconciler) desiredRoutes(routes []Route, now *evaluator.Snapshot) []desiredRoute {
	var all, failed []desiredRoute
	for _, route := range routes {
		if !r.proxy.has(route.Key) {
			continue
		}
		if split, err := splitOf(route.Route, now); err != nil {
			failed = append(failed, desiredRoute{Route: route, err: err})
		} else {
			all = append(all, desiredRoute{Route: route, split: split})
		}
	}
	slices.SortStableFunc(all, func(a, b desiredRoute) int {
		return cmp.Or(cmp.Compare(len(a.split.Pieces), len(b.split.Pieces)), cmp.Compare(b.split.Revision, a.split.Revision))
	})
	return append(all, failed...)
}

// runPass reconciles every route once. It returns early if one of their flags changes, because the change may be a kill.
func (r *reconciler) runPass(ctx context.Context, routes []Route, now *evaluator.Snapshot) {
	all := r.desiredRoutes(routes, now)
	r.branch = now.Branch()
	states, unread := r.read(ctx)
	for _, w := range all {
		state, err := states[w.Key], cmp.Or(unread, w.err)
		if err == nil {
			state, err = r.applyWithFallback(ctx, w, now, state)
		}
		if ctx.Err() != nil {
			return
		}
		r.report(report{fsm.RouteReport{Route: w.Key, RouteOutput: r.buildStatus(ctx, w, state, cmp.Or(err, state.Problem))}, w.Revision})
		newest := r.Live.Snapshot()
		changed := func(w desiredRoute) bool { return newest.ClosureRevision(w.Flag) != now.ClosureRevision(w.Flag) }
		if !newest.SameHistory(now) || newest != now && slices.ContainsFunc(all, changed) {
			return
		}
	}
}

func (r *reconciler) read(ctx context.Context) (map[string]State, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	return r.proxy.output.Read(ctx)
}

// apply writes a split unless the proxy already has it or a newer one, and returns the proxy's resulting state.
func (r *reconciler) apply(ctx context.Context, want *Split, had State) (State, error) {
	old, next := had.Split, confirmed{line: want.Line(), branch: r.branch}
	again := r.seen[want.Route].line == next.line
	switch foreign := old != nil && old.Epoch != want.Epoch; {
	case had.is(want):
		if !again || r.seen[want.Route].branch != r.branch {
			r.seen[want.Route] = next
		}
		return had, nil
	case foreign && again: // a new split is still written, because it may be a kill
		return had, fmt.Errorf(
			"another hoist, of epoch %s, writes to it too; remove the proxy from the --proxies-file of one of them, and restart both edges",
			old.Epoch)
	case foreign && !r.Current():
		return had, errors.New("its split is from another cluster or restore; it stays until this edge reaches a server")
	case foreign:
		next.incident = fmt.Sprintf("replaced a split of epoch %s, from another cluster or from before a restore", old.Epoch)
	case old != nil && old.Revision > want.Revision && r.abandoned(old, want.Route):
		next.incident = fmt.Sprintf("replaced a split of revision %d, from before the cluster's disks were rolled back", old.Revision)
	case old != nil && old.Revision > want.Revision:
		return had, fmt.Errorf("it has the split of revision %d already, and this edge knows revision %d so far",
			old.Revision, want.Revision)
	case had.Editor != "":
		next.incident = fmt.Sprintf("corrected: %s had set %s", had.Editor, sharesText(had.Shares))
	case again:
		next.incident = "corrected after a restart or an edit: it had " + sharesText(had.Shares)
	}
	has, err := r.write(ctx, want)
	if err != nil {
		return had, err
	}
	r.seen[want.Route] = next
	if next.incident != "" {
		r.Logger.Warn("a proxy had a different split, which was replaced", "proxy", r.proxy.Name,
			"route", want.Route, "what", next.incident)
	}
	return has, nil
}

// abandoned reports whether a split with a higher revision predates the edge's last reset, and so is not newer: it is the first split
// seen since that reset, or the one that this edge wrote.
func (r *reconciler) abandoned(old *Split, route string) bool {
	seen := r.seen[route]
	return r.branch > 0 && (seen.branch != r.branch || seen.line == old.Line())
}

func (s State) is(want *Split) bool {
	return s.Split != nil && !s.Rewrite && s.Split.Line() == want.Line()
}

// write writes a split and reads it back.
func (r *reconciler) write(ctx context.Context, want *Split) (State, error) {
	began := time.Now()
	writing, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	if err := r.proxy.output.Write(writing, want); err != nil {
		return State{}, err
	}
	states, err := r.read(ctx)
	if err != nil {
		return State{}, err
	}
	if !states[want.Route].is(want) {
		return State{}, errors.New("the proxy accepted the split but reports a different one; check what else configures it")
	}
	r.Logger.Info("proxy changed", "proxy", r.proxy.Name, "route", want.Route, "revision", want.Revision,
		"split", sharesText(want.Shares()), "took", time.Since(began))
	return states[want.Route], nil
}

// buildStatus returns the status of a route on the proxy, for the report to the servers.
func (r *reconciler) buildStatus(ctx context.Context, w desiredRoute, state State, problem error) model.RouteOutput {
	o := model.RouteOutput{
		Name:       r.proxy.Name,
		Kind:       r.proxy.Kind,
		Shares:     state.Shares,
		Stickiness: state.Stickiness,
		HasTarget:  r.targets[w.Key].has,
	}
	if w.split != nil && w.split.ShareOnly && o.Stickiness == model.KeepsUsers {
		o.Stickiness = model.KeepsShare
	}
	// Report counts even with a problem: one lagging client must not hide the errors that other clients see.
	o.Traffic = r.count(ctx, w, state)
	if w.split != nil && state.is(w.split) {
		o.Revision = w.split.Revision
		notes := slices.DeleteFunc([]string{r.seen[w.Key].incident, state.Note, w.split.Note}, func(note string) bool { return note == "" })
		o.Note = sanitize(strings.Join(notes, "; "))
	}
	if problem != nil {
		o.Problem = sanitize(problem.Error())
	}
	return o
}

// count returns a route's request counts, refreshed every CountEvery. It returns nil unless a rollout reads them.
func (r *reconciler) count(ctx context.Context, w desiredRoute, state State) *model.RouteTraffic {
	counter, counts := r.proxy.output.(Counter)
	if !counts || w.CountEvery == 0 || w.split == nil {
		delete(r.windows, w.Key)
		return nil
	}
	recent, now := r.windows[w.Key], time.Now()
	if recent == nil || recent.line != w.split.Line() || !slices.Equal(recent.targets, w.split.Targets) {
		recent = &window{line: w.split.Line(), targets: w.split.Targets}
		r.windows[w.Key] = recent
	} else if now.Sub(recent.countedAt) < w.CountEvery {
		return recent.traffic
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	recent.countedAt = now
	if totals, err := counter.Count(ctx); err != nil {
		recent.traffic = &model.RouteTraffic{Problem: sanitize(err.Error())}
	} else {
		counts := recent.add(now, totals)
		recent.traffic = &model.RouteTraffic{Until: now.UnixMilli(), Counts: counts, Problem: recent.problem(counts, state)}
	}
	return recent.traffic
}

func sharesText(shares []model.RouteShare) string {
	var all []string
	for _, s := range shares {
		all = append(all, s.Target+" "+s.Share.String())
	}
	return cmp.Or(strings.Join(all, ", "), "no split")
}

// sanitize turns a message into one bounded line for a report. Servers reject control characters, which a proxy's output may contain.
func sanitize(text string) string {
	const most = 500
	text = strings.Join(strings.FieldsFunc(text, func(r rune) bool { return r == ' ' || !unicode.IsPrint(r) }), " ")
	return strings.ToValidUTF8(text[:min(len(text), most)], "") // truncation may split a character
}
