package impact

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/usage"
)

const (
	// window is the period of usage that the checks consider. The messages name it.
	window = 24 * time.Hour
	// maxPerCheck limits the warnings of each check, because REST returns each in a header.
	maxPerCheck = 10
	// maxPrechecked is the number of changed flags up to which examining them is cheaper than querying the cluster first.
	maxPrechecked = 20
	// writeWait limits how long the response to a real write waits for other servers.
	writeWait = 300 * time.Millisecond
)

// Checker finds probable mistakes in writes. It queries the cluster only for a write that could be one. It is safe for concurrent use.
type Checker struct {
	// Usage and Clients return cluster-wide data. When ctx ends they return what they have, marked as partial.
	Usage   func(ctx context.Context, env *fsm.Environment, q usage.Query) *hoistv1.ListUsageResponse
	Clients func(ctx context.Context, scope model.Scope) clients.List

	attributes throttle[*hoistv1.ListUsageResponse]
	readers    throttle[audience]
	catalogs   catalogs
}

// Review returns the warnings for a write that has not happened, from fresh data.
func (checker *Checker) Review(ctx context.Context, state *fsm.State, w Write) problem.List {
	return checker.check(ctx, state, w, false)
}

// Written returns the warnings for a committed write. It waits only briefly, and may reuse the data of a recent write.
func (checker *Checker) Written(ctx context.Context, state *fsm.State, w Write) problem.List {
	return checker.check(ctx, state, w, true)
}

// check checks a write against the clients, the trigger tokens and the flags of other teams.
func (checker *Checker) check(ctx context.Context, state *fsm.State, w Write, committed bool) problem.List {
	c := w.changes()
	return slices.Concat(omissionWarnings(state, w), c.renameWarnings(), c.reusedKeyWarnings(w),
		checker.checkClients(ctx, state, w, &c, committed), triggerWarnings(state, w, &c), templateWarnings(w), teamWarnings(state, w))
}

// findings is the result of one check.
type findings struct {
	warnings problem.List
	gaps     []string     // why warnings may be missing or wrong
	caveats  problem.List // warnings that are exempt from maxPerCheck

	useByFlag map[string]string // by key: why applications may still evaluate a removed flag
}

func (checker *Checker) checkClients(ctx context.Context, state *fsm.State, w Write, c *changes, committed bool) problem.List {
	scope := model.Scope{Tenant: w.Before.Tenant(), Environment: w.Before.Key()}
	var checks []func(context.Context) findings
	if removals := c.removals(); len(removals) > 0 {
		checks = append(checks, func(ctx context.Context) findings { return checker.findUses(ctx, w.Before, removals) })
	}
	connected := func(ctx context.Context) audience {
		return checker.readers.get(scope, committed, func() audience { return audienceOf(checker.Clients(ctx, scope)) })
	}
	written := w.After.FlagsWrittenAt(w.Revision)
	uses := sync.OnceValue(func() []attributeUse { return newAttributeUses(state, w, written, c) })
	if len(written) > maxPrechecked || len(uses()) > 0 {
		checks = append(checks, func(ctx context.Context) findings {
			return checkAttributes(uses, checker.attributes.get(scope, committed, func() *hoistv1.ListUsageResponse {
				return checker.Usage(ctx, w.Before, usage.Query{Window: window, Attributes: true})
			}), sync.OnceValue(func() audience { return connected(ctx) }))
		})
	}
	lacksFeature := sync.OnceValue(c.mayBeUnreadable) // it translates the flags for each protocol, so it is called last
	if len(c.scheduled) > 0 || c.mayExceedSizeLimit() || lacksFeature() {
		checks = append(checks, func(ctx context.Context) findings {
			a := connected(ctx)
			found := checker.checkReaders(state, w.After, c, a)
			if len(a.gaps) > 0 && lacksFeature() { // otherwise every write would have a warning while a server is down
				found.gaps = a.gaps
			}
			return found
		})
	}
	if len(checks) == 0 {
		return nil
	}
	if committed {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), writeWait) // other writes may reuse the result
		defer cancel()
	}
	results := make([]findings, len(checks))
	var wg sync.WaitGroup
	for i, check := range checks[1:] {
		wg.Go(func() { results[i+1] = check(ctx) })
	}
	results[0] = checks[0](ctx) // most writes have one check, which needs no goroutine
	wg.Wait()
	return mergeFindings(results)
}

func mergeFindings(results []findings) (warnings problem.List) {
	var gaps []string
	for _, r := range results {
		warnings, gaps = append(warnings, r.warnings[:min(len(r.warnings), maxPerCheck)]...), append(gaps, r.gaps...)
		if more := len(r.warnings) - maxPerCheck; more > 0 {
			warnings = append(warnings, problem.New(r.warnings[maxPerCheck].Code, "%s not shown", english.Plural(more, "more warning", "")))
		}
		warnings = append(warnings, r.caveats...)
	}
	if slices.Sort(gaps); len(gaps) > 0 {
		warnings = append(warnings,
			problem.New(problem.PartialData, "the checks against clients may be incomplete: %s", summarize(slices.Compact(gaps), "; ")))
	}
	return warnings
}

// summarize joins the first three items and counts the rest.
func summarize(items []string, separator string) string {
	const shown = 3
	if len(items) <= shown {
		return strings.Join(items, separator)
	}
	return fmt.Sprintf("%s and %d more", strings.Join(items[:shown], separator), len(items)-shown)
}

// applicationName quotes an untrusted name.
func applicationName(name string) string {
	if name == "" {
		return "an unnamed application"
	}
	return strconv.Quote(name)
}

// gapsOf returns the messages of the gaps in a usage response, except those of the ignored kinds.
func gapsOf(r *hoistv1.ListUsageResponse, ignored ...string) (messages []string) {
	for _, gap := range r.GetCoverage().GetGaps() {
		if !slices.Contains(ignored, gap.GetKind()) {
			messages = append(messages, strings.TrimSuffix(gap.GetMessage(), "."))
		}
	}
	return messages
}
