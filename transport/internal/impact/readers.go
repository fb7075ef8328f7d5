package impact

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/message"
	"github.com/hoistflags/hoist/transport/bridge"
	"github.com/hoistflags/hoist/transport/bridge/flagd"
	"github.com/hoistflags/hoist/transport/bridge/unleash"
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

var translations = map[string]bridge.Protocol{clients.Unleash: unleash.Protocol, clients.Flagd: flagd.Protocol}

// obstacles returns a function that explains why the reader does not get a flag of s, or returns "". Every reader gets a constant result.
func (r reader) obstacles(s *evaluator.Snapshot) func(key string) string {
	tooNew := newClosure(s, func(f *evaluator.Compiled) bool { return f.Constant() == nil && f.SchemaVersion() > r.schemaVersion },
		func(g *evaluator.CompiledSegment) bool { return g.SchemaVersion() > r.schemaVersion })
	return func(key string) string {
		f, _, ok := s.Flag(key)
		switch {
		case !ok || f.Archived() || f.Constant() != nil:
		case r.protocol != clients.Sync:
			if _, err := translations[r.protocol].Flag(s, f); err != nil {
				return fmt.Sprintf("it cannot be translated for %s clients, so they use the default in their code (%.300s)",
					r.protocol, err)
			}
		case tooNew.ofFlag(f):
			return fmt.Sprintf("it needs a newer schema version than %d, so they do not serve this change; upgrade them first",
				r.schemaVersion)
		}
		return ""
	}
}

// mayBeUnreadable reports whether some kind of client could lose a flag, if such a client were connected.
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
			slices.ContainsFunc(readers, func(r reader) bool { return r.obstacles(c.after)(f.Key()) != "" }) {
			return true
		}
	}
	return false
}

// audience holds the names of the connected clients of each limited kind.
type audience struct {
	names map[reader][]string
	// unreporting are the clients that evaluate locally and report no attributes. SDKs of earlier releases do not identify themselves.
	unreporting []string
	gaps        []string
}

func audienceOf(list clients.List) audience {
	a := audience{names: map[reader][]string{}, gaps: list.Partial}
	for _, c := range list.Clients {
		r := reader{protocol: c.Protocol}
		if c.Protocol == clients.Sync {
			r.schemaVersion = max(int(c.Form), evaluator.FirstSchemaVersion)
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
		message.Counted(len(a.unreporting), "connected client"), summarize(a.unreporting, ", "))
}

// checkReaders warns about each changed flag that a connected client cannot read, and each dependent flag that it can no longer read.
func (c *changes) checkReaders(a audience) findings {
	out := findings{gaps: a.gaps}
	if len(a.names) == 0 {
		return out
	}
	written := map[string]bool{}
	for _, f := range c.flags {
		written[f.Key()] = true
	}
	affected := affectedKeys(c.write)
	for _, r := range readers {
		names := a.names[r]
		if len(names) == 0 {
			continue
		}
		before, after := r.obstacles(c.before), r.obstacles(c.after)
		for _, key := range affected {
			if why := after(key); why != "" && (written[key] || before(key) == "") {
				out.warnings = append(out.warnings, problem.New(problem.Unreadable, "%s cannot read flag %s (%s): %s",
					message.Counted(len(names), "connected client"), key, summarize(names, ", "), why).About(model.ObjectFlag, key))
			}
		}
	}
	return out
}
