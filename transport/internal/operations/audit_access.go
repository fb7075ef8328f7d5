package operations

import (
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/evidence"
)

// hiddenAuditEvents authorizes a query of the audit log, and returns a predicate for the matching events that the caller may not read.
//
// A token that is limited to some environments reads the events of their flags and segments, and on request those of rollouts and
// experiments. Its query must name the environment, so that no exporter mistakes the result for the whole log.
func hiddenAuditEvents(caller auth.Caller, filter model.AuditFilter, includeReleases bool) (hidden func(model.Audit) bool, err error) {
	token := caller.Record()
	if token == nil || len(token.Environments) == 0 {
		return func(model.Audit) bool { return false }, caller.May(auth.Permission{Verb: fsm.VerbReadAudit}, "")
	}
	if filter.Environment == "" || filter.Target != "" && !isFlagOrSegment(filter.Target) {
		return nil, &model.Error{
			Kind: model.KindDenied, Op: fsm.VerbReadAudit,
			Detail: "the token is limited to some environments, so it reads only the events of flags and segments in a named environment",
			Hint:   "hoist audit list -e " + token.Environments[0],
		}
	}
	if err := caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, filter.Environment); err != nil {
		return nil, err
	}
	return func(event model.Audit) bool {
		return !isFlagOrSegment(event.Target) && !(includeReleases && evidence.IsRelease(&event))
	}, nil
}

func isFlagOrSegment(target string) bool {
	kind, _, _ := strings.Cut(target, "/")
	return kind == string(model.ObjectFlag) || kind == string(model.ObjectSegment)
}
