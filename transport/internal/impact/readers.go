package impact

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/transport/internal/clients"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// reader is a kind of client that cannot read every definition.
type reader struct {
	protocol      string
	schemaVersion int // the schema version of a clients.Sync client
}

// readers lists all kinds of limited clients.
var readers = func() []reader {
	all := []reader{{protocol: clients.Unleash}, {protocol: clients.Flagd}}
	for schemaVersion := evaluator.FirstSchemaVersion; schemaVersion < evaluator.NewestSchemaVersion; schemaVersion++ {
		all = append(all, reader{clients.Sync, schemaVersion})
	}
	return all
}()

// tooNew returns a function that reports whether a flag of s needs a newer schema version. Every reader gets a constant result.
func (r reader) tooNew(s *evaluator.Snapshot) func(key string) bool {
	closure := newClosure(s, func(f *evaluator.Compiled) bool { return f.Constant() == nil && f.SchemaVersion() > r.schemaVersion },
		func(g *evaluator.CompiledSegment) bool { return g.SchemaVersion() > r.schemaVersion })
	return func(key string) bool {
		f, _, ok := s.Flag(key)
		return ok && !f.Archived() && closure.ofFlag(f)
	}
}

// lacksFeature reports whether a flag of s uses a feature that the reader does not have.
func (r reader) lacksFeature(s *evaluator.Snapshot, f *evaluator.Compiled) bool {
	if r.protocol == clients.Sync {
		return r.tooNew(s)(f.Key())
	}
	_, err := translations[r.protocol].Flag(s, f)
	return err != nil && !f.Archived()
}

// mayBeUnreadable reports whether some kind of client could lose a flag for lack of a feature, if such a client were connected.
func (c *changes) mayBeUnreadable() bool {
	if len(c.segments) > 0 {
		return true
	}
	checked := 0
	for _, f := range c.flags {
		if f.Constant() != nil {
			continue
		}
		// A prerequisite can make the flags that depend on this one untranslatable.
		if checked++; checked > maxPrechecked || len(f.References().Flags) > 0 ||
			slices.ContainsFunc(readers, func(r reader) bool { return r.lacksFeature(c.after, f) }) {
			return true
		}
	}
	return false
}

// audience holds the names of the connected clients of each limited kind.
type audience struct {
	names map[reader][]string
	// unreporting are the clients that evaluate locally and report no attributes.
	unreporting []string
	gaps        []string
}

func audienceOf(list clients.List) audience {
	a := audience{names: map[reader][]string{}, gaps: list.Partial}
	for _, c := range list.Clients {
		r := reader{protocol: c.Protocol}
		if c.Protocol == clients.Sync {
			r.schemaVersion = max(int(c.SchemaVersion), evaluator.FirstSchemaVersion)
		}
		if _, translated := translations[c.Protocol]; translated || c.Protocol == clients.Sync && c.SDK == "" {
			a.unreporting = append(a.unreporting, strconv.Quote(c.Name()))
		}
		if slices.Contains(readers, r) {
			a.names[r] = append(a.names[r], strconv.Quote(c.Name()))
		}
	}
	return a
}

// describeUnreporting returns a remark about the clients whose attributes are unknown, or "".
func (a audience) describeUnreporting() string {
	if len(a.unreporting) == 0 {
		return ""
	}
	return fmt.Sprintf(", but %s cannot report attributes and may use it (%s)",
		english.Plural(len(a.unreporting), "connected client", ""), summarize(a.unreporting, ", "))
}

// checkReaders warns about each changed flag that a connected client cannot read, and each other flag that it can no longer read.
func (checker *Checker) checkReaders(state *fsm.State, env *fsm.Environment, c *changes, a audience) (out findings) {
	if len(a.names) == 0 {
		return out
	}
	scope := model.Scope{Tenant: env.Tenant(), Environment: env.Key()}
	written := map[string]bool{}
	for _, f := range c.flags {
		written[f.Key()] = true
	}
	for _, r := range readers {
		names := a.names[r]
		if len(names) == 0 {
			continue
		}
		var reasons map[string]string
		if r.protocol == clients.Sync {
			reasons = c.tooNewFlags(r, written)
		} else {
			reasons = checker.catalogs.omittedFlags(catalogID{scope, r.protocol}, c, written)
		}
		r.addScheduledLosses(reasons, state, env, c.scheduled)
		count, keys := english.Plural(len(names), "connected client", ""), slices.Sorted(maps.Keys(reasons))
		for ; len(keys) > 0 && len(out.warnings) < maxPerCheck; keys = keys[1:] {
			out.warnings = append(out.warnings, problem.New(problem.Unreadable, "%s cannot read flag %s (%s): %s",
				count, keys[0], summarize(names, ", "), reasons[keys[0]]).About(model.ObjectFlag, keys[0]))
		}
		if len(keys) > 0 {
			out.caveats = append(out.caveats, problem.New(problem.Unreadable, "%s cannot read %s (%s): %s",
				count, english.Plural(len(keys), "more flag", ""), summarize(names, ", "), joinKeys(keys)))
		}
	}
	return out
}

// tooNewFlags explains, by key, each written flag that an SDK or edge is too old for, and each dependent flag that it can no longer read.
func (c *changes) tooNewFlags(r reader, written map[string]bool) map[string]string {
	reasons, before, after := map[string]string{}, r.tooNew(c.before), r.tooNew(c.after)
	for _, key := range affectedKeys(c.write) {
		if after(key) && (written[key] || !before(key)) {
			reasons[key] = fmt.Sprintf("it needs a newer schema version than %d, so they do not serve this change; upgrade them first",
				r.schemaVersion)
		}
	}
	return reasons
}

// addScheduledLosses adds a reason for each of the flags that the reader loses at a later step, which has no caller to warn.
func (r reader) addScheduledLosses(reasons map[string]string, state *fsm.State, env *fsm.Environment, keys []string) {
	if len(keys) == 0 {
		return
	}
	lostAt := effect.SearchTimelines(state, env, time.Now(), func(then *fsm.Environment, key string) bool {
		f, _, ok := then.Snapshot().Flag(key)
		return ok && r.lacksFeature(then.Snapshot(), f)
	})
	consequence := fmt.Sprintf("it cannot be translated for %s clients, so they use the default in their code", r.protocol)
	if r.protocol == clients.Sync {
		consequence = fmt.Sprintf("it needs a newer schema version than %d; upgrade them first", r.schemaVersion)
	}
	for _, key := range keys {
		if at := lostAt(key); reasons[key] == "" && !at.IsZero() {
			reasons[key] = fmt.Sprintf("from the scheduled step at %s, %s", at.Format(time.RFC3339), consequence)
		}
	}
}

// joinKeys lists as many keys as fit into a header, and counts the rest.
func joinKeys(keys []string) string {
	const maxBytes = 2000
	size := 0
	for i, key := range keys {
		if size += len(key) + len(", "); size > maxBytes {
			return fmt.Sprintf("%s and %d more", strings.Join(keys[:i], ", "), len(keys)-i)
		}
	}
	return strings.Join(keys, ", ")
}
