package usage

import (
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/cleanup"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// maxThrough is the number of dependent flags that a response names for each flag and application.
const maxThrough = 20

// Query selects what List returns.
type Query struct {
	Window      time.Duration // how far to look back; at most MaxWindow
	Flags       bool
	Keys        []string // the flags to return; missing flags are skipped. Empty: all. Only 1 to MaxKeys flags get their applications.
	UnknownKeys bool
	Attributes  bool
}

// resolution returns the step of the counts that cover the window, in seconds.
func (q Query) resolution() int64 {
	if q.Window > MaxMinuteWindow {
		return hour
	}
	return minute
}

// List returns the usage of an environment on all servers, without a position. It waits for the servers until ctx ends, and at most 2 s.
// It does not fail: the coverage of the response lists what is missing.
func (s *Store) List(ctx context.Context, env *fsm.Environment, q Query) *hoistv1.ListUsageResponse {
	r, flags := newReadRequest(env, q, q.resolution())
	b, coverage := s.readCluster(ctx, r)
	if q.Flags && len(q.Keys) > 0 && len(r.Created) < len(flags) {
		addGap(coverage, gapLimit, "", nil, "the last seconds may be missing, because too many flags were selected")
	}
	v := view{env, b, !r.Anonymous}
	out := &hoistv1.ListUsageResponse{
		BulkReaders: v.bulkReaders(s.cfg.State()),
		UnknownKeys: v.unknownKeys(),
		Attributes:  v.attributes(),
		Coverage:    coverage,
	}
	for _, flag := range flags {
		out.Flags = append(out.Flags, v.flag(flag))
	}
	noteOtherApplications(coverage, out.Flags...)
	v.noteOutOfScope(coverage, s.cfg.State())
	return out
}

// Get is like List for one flag, and adds its evaluations over time. step must be minutes that divide an hour, or hours that divide a day;
// a window beyond MaxMinuteWindow needs hours.
func (s *Store) Get(ctx context.Context, env *fsm.Environment, flag *fsm.FlagRecord, window, step time.Duration) *hoistv1.GetUsageResponse {
	seconds := int64(step / time.Second)
	r, _ := newReadRequest(env, Query{Window: window, Flags: true, Keys: []string{flag.Key}}, seconds)
	r.Focus, r.Slots = flag.Key, min(int((time.Now().Unix()-r.Start)/seconds)+1, maxSlots)
	b, coverage := s.readCluster(ctx, r)
	v := view{env, b, true}
	out := &hoistv1.GetUsageResponse{Flag: v.flag(flag), Intervals: v.intervals(flag), StepSeconds: seconds, Coverage: coverage}
	readers := v.bulkReaders(s.cfg.State())
	evidence := Evidence(env, &hoistv1.ListUsageResponse{BulkReaders: readers}, time.Now().UnixMilli(), window)
	receivers := cleanup.NewAdvisor(evidence).Use(flag.Key).Readers
	out.BulkReaders = slices.DeleteFunc(readers, func(b *hoistv1.BulkReader) bool {
		return !slices.ContainsFunc(receivers, func(r cleanup.Reader) bool {
			return r.Application == b.GetApplication() && r.ClientToken == b.GetClientToken()
		})
	})
	noteOtherApplications(coverage, out.Flag)
	return out
}

// newReadRequest returns a request for one slot that starts at a multiple of step, and the flags that q selects.
func newReadRequest(env *fsm.Environment, q Query, step int64) (r *readRequest, flags []*fsm.FlagRecord) {
	r = &readRequest{Scope: model.Scope{Tenant: env.Tenant(), Environment: env.Key()}, Directory: directoryOf(env), Step: step, Slots: 1,
		Start: floor(time.Now().Add(-min(q.Window, MaxWindow)).Unix(), step), Anonymous: len(q.Keys) == 0 ||
			len(q.Keys) > MaxKeys, Oldest: math.MaxUint64,
		Kinds: [kinds]bool{kindFlag: q.Flags, kindBulk: q.Flags, kindUnknown: q.UnknownKeys, kindAttribute: q.Attributes}}
	if q.Flags && len(q.Keys) == 0 {
		flags = env.Flags()
	} else if q.Flags {
		selected := map[string]bool{}
		for _, key := range slices.Compact(slices.Sorted(slices.Values(q.Keys))) {
			if flag, ok := env.Flag(key); ok {
				flags, selected[key] = append(flags, flag), true
				for _, dependent := range dependents(env, key) {
					selected[dependent.Key] = true
				}
			}
		}
		r.Kinds[kindFlag] = len(selected) > 0
		if len(selected) <= maxRequestKeys && !r.Anonymous {
			r.Keys = slices.Collect(maps.Keys(selected))
		}
		r.Created = map[string]uint64{}
		size := 0
		for _, flag := range flags {
			if size += len(flag.Key) + createdEntryBytes; size <= maxCreatedBytes {
				r.Created[flag.Key] = flag.Created
			}
		}
	}
	for _, flag := range flags {
		r.Oldest = min(r.Oldest, flag.Created)
	}
	if q.UnknownKeys || q.Attributes {
		r.Oldest = env.Created()
	}
	return r, flags
}

// dependents returns the flags whose evaluation can reach a flag, sorted by key. An archived flag evaluates no prerequisites.
func dependents(env *fsm.Environment, key string) (found []*fsm.FlagRecord) {
	seen := map[string]bool{}
	for queue := slices.Clone(env.Referrers(model.ObjectFlag, key)); len(queue) > 0; queue = queue[1:] {
		if seen[queue[0]] {
			continue
		}
		seen[queue[0]] = true
		object, name, _ := strings.Cut(queue[0], "/")
		if model.ObjectKind(object) == model.ObjectFlag {
			flag, ok := env.Flag(name)
			if compiled, _, served := env.Snapshot().Flag(name); !ok || served && compiled.Archived() {
				continue
			}
			found = append(found, flag)
		}
		queue = append(queue, env.Referrers(model.ObjectKind(object), name)...)
	}
	slices.SortFunc(found, func(a, b *fsm.FlagRecord) int { return strings.Compare(a.Key, b.Key) })
	return found
}

// noteOtherApplications adds a gap if the application list of a flag is incomplete.
func noteOtherApplications(c *hoistv1.UsageCoverage, flags ...*hoistv1.FlagUsage) {
	for _, flag := range flags {
		if slices.ContainsFunc(flag.GetApplications(), func(a *hoistv1.FlagUser) bool { return a.GetApplication() == other }) {
			addGap(c, gapLimit, "", nil, "some applications are listed as %s, because a limit was reached; the totals include them", other)
			return
		}
	}
}

// view converts the merged counts of a query to API messages.
type view struct {
	env *fsm.Environment
	*block
	named bool // flags have their applications
}

func (v view) recordOf(flag *fsm.FlagRecord) *record {
	return cmp.Or(v.records[recordKey{kindFlag, flag.Key, flag.Created}], &record{})
}

// totals returns the evaluations of a flag within the window, in all and by variant.
func (r *record) totals() (all uint64, byVariant map[string]uint64) {
	for _, one := range r.variants {
		for _, n := range one.series {
			all, byVariant = sum(all, n), addCount(byVariant, one.name, n)
		}
	}
	return all, byVariant
}

func addCount(counts map[string]uint64, name string, n uint64) map[string]uint64 {
	if n == 0 {
		return counts
	}
	if counts == nil {
		counts = map[string]uint64{}
	}
	counts[name] = sum(counts[name], n)
	return counts
}

func later(t *timestamppb.Timestamp, c cell) *timestamppb.Timestamp {
	return timestamp(max(t.GetSeconds(), int64(c.last)))
}

func appendThrough(keys []string, key string) []string {
	if len(keys) == maxThrough || slices.Contains(keys, key) {
		return keys
	}
	return append(keys, key)
}

// users collects the applications of a flag or an unknown key.
type users map[Application]*hoistv1.FlagUser

// add returns the row of an application, after updating its last use.
func (us users) add(a Application, c cell) *hoistv1.FlagUser {
	if us[a] == nil {
		us[a] = &hoistv1.FlagUser{Application: a.Name, ClientToken: a.ClientToken}
	}
	u := us[a]
	u.LastUsed, u.Uncounted = later(u.LastUsed, c), u.Uncounted || c.uncounted
	return u
}

// sortedByApplication returns the values of a map in the order of their applications.
func sortedByApplication[T any](all map[Application]T) (sorted []T) {
	for _, a := range slices.SortedFunc(maps.Keys(all), func(a, b Application) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(bit(a.ClientToken), bit(b.ClientToken)))
	}) {
		sorted = append(sorted, all[a])
	}
	return sorted
}

func (v view) flag(flag *fsm.FlagRecord) *hoistv1.FlagUsage {
	out, all, r := &hoistv1.FlagUsage{Key: flag.Key}, users{}, v.recordOf(flag)
	out.Evaluations, out.Variants = r.totals()
	for _, c := range r.cells {
		u := all.add(v.applications[c.application], c)
		u.Evaluations, u.Variants = sum(u.Evaluations, c.count), addCount(u.Variants, r.variants[c.variant].name, c.count)
		out.LastUsed = later(out.LastUsed, c)
	}
	v.markErrorReports(flag.Key, all)
	for _, dependent := range dependents(v.env, flag.Key) {
		r := v.recordOf(dependent)
		n, _ := r.totals()
		out.IndirectEvaluations = sum(out.IndirectEvaluations, n)
		for _, c := range r.cells {
			u := all.add(v.applications[c.application], c)
			u.IndirectEvaluations, u.Through = sum(u.IndirectEvaluations, c.count), appendThrough(u.Through, dependent.Key)
			out.LastUsed, out.Through = later(out.LastUsed, c), appendThrough(out.Through, dependent.Key)
		}
	}
	if v.named {
		out.Applications = sortedByApplication(all)
	}
	return out
}

func (v view) isClientVisible(key string) bool {
	flag, _, ok := v.env.Snapshot().Flag(key)
	return ok && flag.ClientVisible()
}

func (v view) intervals(flag *fsm.FlagRecord) (all []*hoistv1.UsageInterval) {
	r := v.recordOf(flag)
	for slot := range v.slots {
		var counts map[string]uint64
		for _, one := range r.variants {
			counts = addCount(counts, one.name, one.series[slot])
		}
		if counts != nil {
			all = append(all, &hoistv1.UsageInterval{Start: timestamp(v.start + int64(slot)*v.step), Variants: counts})
		}
	}
	return all
}

// keysOf returns the keys of the records of a kind, sorted by name.
func (v view) keysOf(k kind) []recordKey {
	keys := slices.DeleteFunc(slices.Collect(maps.Keys(v.records)), func(key recordKey) bool { return key.kind != k })
	slices.SortFunc(keys, func(a, b recordKey) int { return strings.Compare(a.name, b.name) })
	return keys
}

// unknownKeys omits the keys that have become flags, except for the client tokens that still cannot see them.
func (v view) unknownKeys() (all []*hoistv1.UnknownKeyUsage) {
	for _, key := range v.keysOf(kindUnknown) {
		_, exists := v.env.Flag(key.name)
		out, applications := &hoistv1.UnknownKeyUsage{Key: key.name, Hidden: exists}, users{}
		for _, c := range v.records[key].cells {
			if a := v.applications[c.application]; !exists || a.ClientToken && !v.isClientVisible(key.name) {
				u := applications.add(a, c)
				u.Evaluations, out.Evaluations, out.LastUsed =
					sum(u.Evaluations, c.count), sum(out.Evaluations, c.count), later(out.LastUsed, c)
			}
		}
		out.Applications = sortedByApplication(applications)
		if len(applications) > 0 {
			all = append(all, out)
		}
	}
	return all
}

func (v view) attributes() (all []*hoistv1.AttributeUsage) {
	withType := func(types []string, name string) []string {
		return slices.Compact(slices.Sorted(slices.Values(append(types, name))))
	}
	for _, key := range v.keysOf(kindAttribute) {
		out, senders, r := &hoistv1.AttributeUsage{Name: key.name}, map[Application]*hoistv1.AttributeSender{}, v.records[key]
		for _, c := range r.cells {
			a, name := v.applications[c.application], r.variants[c.variant].name
			sender := cmp.Or(senders[a], &hoistv1.AttributeSender{Application: a.Name, ClientToken: a.ClientToken})
			sender.Types, senders[a] = withType(sender.Types, name), sender
			out.Types, out.LastUsed = withType(out.Types, name), later(out.LastUsed, c)
		}
		out.Applications = sortedByApplication(senders)
		all = append(all, out)
	}
	return all
}
