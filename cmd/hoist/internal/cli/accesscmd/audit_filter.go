package accesscmd

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	"github.com/hoistflags/hoist/internal/format/spelling"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// A filter that selects no events reads as "this never happened". This file finds the filters that are mistyped instead. It runs only after
// an empty result, because the log can have verbs of a newer release and events of deleted environments.

var verbPattern = regexp.MustCompile(`^[a-z]+\.[a-z-]+$`)

// checkAuditFilter rejects a filter with a mistyped verb or environment, and warns of a user or a flag that the log does not know.
func checkAuditFilter(ctx context.Context, a *command.App, n *remote.Node, filter *hoistv1.AuditFilter) error {
	if err := cmp.Or(checkAuditVerb(a, filter.GetVerb()), checkAuditEnvironment(ctx, n, filter.GetEnvironment())); err != nil {
		return err
	}
	if user := filter.GetUser(); user != "" {
		ofUser := &hoistv1.AuditFilter{Environment: filter.GetEnvironment(), User: user}
		if err := warnIfNoEvents(ctx, a, n, "user", user, ofUser); err != nil {
			return err
		}
	}
	if flag, ok := itemnode.CutFlag(filter.GetTarget()); ok {
		ofFlag := &hoistv1.AuditFilter{Environment: filter.GetEnvironment(), Target: filter.GetTarget()}
		return warnIfNoEvents(ctx, a, n, "flag", flag, ofFlag)
	}
	return nil
}

func warnIfNoEvents(ctx context.Context, a *command.App, n *remote.Node, noun, name string, filter *hoistv1.AuditFilter) error {
	events, err := n.Audit.List(ctx, &hoistv1.ListAuditRequest{Filter: filter, Newest: true, Limit: 1})
	if err == nil && len(events.GetRows()) == 0 {
		log := strings.TrimSuffix("the audit log of "+filter.GetEnvironment(), " of ")
		a.Notef("warning: %s has no event of %s %q at all; check its spelling and case", log, noun, name)
	}
	return err
}

// checkAuditVerb rejects a verb that no event can have. Only commands write the events of flags and segments. Other objects also have
// events that the cluster writes by itself, so an unknown verb of theirs only gets a note.
func checkAuditVerb(a *command.App, verb string) error {
	known := fsm.Verbs()
	if verb == "" || slices.Contains(known, verb) {
		return nil
	}
	nearest := spelling.Nearest(verb, known)
	if !verbPattern.MatchString(verb) || strings.HasPrefix(verb, "flag.") || strings.HasPrefix(verb, "segment.") {
		return &failure.Error{Code: failure.ExitUsage, Try: "one verb as hoist audit list shows it, such as --verb flag.kill",
			Message: "unknown verb " + strconv.Quote(verb) + failure.DidYouMean(nearest)}
	}
	if nearest != "" {
		a.Notef("note: no event has the verb %q%s", verb, failure.DidYouMean(nearest))
	}
	return nil
}

// checkAuditEnvironment rejects an environment that does not exist and has no events. It accepts one that it cannot look up.
func checkAuditEnvironment(ctx context.Context, n *remote.Node, key string) error {
	if key == "" {
		return nil
	}
	all, listErr := n.Envs.List(ctx, &hoistv1.ListEnvironmentsRequest{})
	var keys []string
	for _, e := range all.GetEnvironments() {
		keys = append(keys, e.GetKey())
	}
	if listErr != nil || slices.Contains(keys, key) {
		return nil //nolint:nilerr // a token may read the audit log without listing the environments
	}
	events, err := n.Audit.List(ctx, &hoistv1.ListAuditRequest{Filter: &hoistv1.AuditFilter{Environment: key}, Newest: true, Limit: 1})
	if err != nil || len(events.GetRows()) > 0 {
		return err
	}
	return &failure.Error{Code: failure.ExitNotFound, Try: "one of the environments: " + strings.Join(keys, ", "),
		Message: "environment " + strconv.Quote(key) + " not found, and the audit log has no event of it"}
}

// noteLimitedAudit prints a note if the filter selects events that the caller's token cannot read.
func noteLimitedAudit(ctx context.Context, a *command.App, n *remote.Node, filter *hoistv1.AuditFilter) {
	if filter.GetEnvironment() == "" || filter.GetTarget() != "" {
		return
	}
	self, err := n.Tokens.Self(ctx, &hoistv1.SelfRequest{})
	if err == nil && slices.Contains(self.GetToken().GetEnvironments(), filter.GetEnvironment()) {
		a.Notef("note: the token is limited to some environments, so it reads only the events of flags, segments, rollouts and experiments")
	}
}
