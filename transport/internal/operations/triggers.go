package operations

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/alerts"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/rest"
)

// Triggers holds the operations on triggers, which act on alerts.
type Triggers struct{ *writer }

// The values of FireTriggerResponse.Result.
const (
	triggerFired     = "fired"
	triggerDuplicate = "duplicate"
	triggerResolved  = "resolved"
	triggerIgnored   = "ignored"
)

// Token returns the current record of the request's trigger token. The token is needed even if authentication is disabled, because
// it defines the action.
func (t Triggers) Token(h http.Header) (*fsm.Token, error) {
	caller, err := t.auth.Authenticate(h)
	if err != nil {
		return nil, err
	}
	// The authenticator's copy of the record is not refreshed when alerts are added.
	token, ok := t.store.State().Token(caller.Record.ID)
	if !ok || token.Kind != model.TokenTrigger || len(token.Environments) != 1 {
		return nil, &model.Error{Kind: model.KindDenied, Op: fsm.FireTrigger{}.Verb(), Target: "token " + caller.Record.ID,
			Detail: "this needs a trigger token: hoist token create --kind trigger"}
	}
	return token, nil
}

// ReadNotification reads a notification within the server's memory budget.
func (t Triggers) ReadNotification(r io.Reader) (alerts.Notification, error) {
	claim := t.memory.Claim()
	defer claim.Release()
	return alerts.Read(r, claim.Need)
}

// Fire performs a trigger's action for a notification. Like a kill, it does not wait for this server to catch up.
func (t Triggers) Fire(ctx context.Context, req Request, token *fsm.Token, n alerts.Notification) (*hoistv1.FireTriggerResponse, error) {
	out, err := t.fireAlerts(ctx, req, token, n.Firing, n.Resolved)
	if err != nil {
		return nil, err
	}
	if out.GetResult() == triggerResolved && n.Ignored {
		out.Result = triggerIgnored
	}
	if out.GetResult() == triggerFired && n.NameChanged {
		problem.AddWarnings(out.GetReceipt(),
			problem.New(problem.TextChanged, "the name of an alert was shortened, or characters in it were replaced"))
	}
	incomplete := incompleteError(n)
	if incomplete == nil {
		return out, nil
	}
	t.logger.Warn("a trigger received an incomplete notification", "trigger", token.ID,
		"name", token.Name, "fired", out.GetResult() == triggerFired,
		"problem", incomplete.Detail)
	// The missing part may have a new firing alert. Firing on that guess would undo an unkill with every repeat and every recovery, so the
	// sender gets an error instead, which it counts as a failed notification.
	if out.GetResult() != triggerFired {
		incomplete.Detail = "the trigger did not fire, but may have missed a firing alert: " + incomplete.Detail
		return nil, incomplete
	}
	problem.AddWarnings(out.GetReceipt(), problem.New(problem.PartialData, "%s", incomplete.Detail))
	return out, nil
}

// incompleteError returns why n may lack firing alerts, or nil if it is complete.
func incompleteError(n alerts.Notification) *model.Error {
	switch {
	case n.TooLarge:
		return &model.Error{Kind: apierror.KindTooLarge, Op: "read", Target: "body",
			Detail: fmt.Sprintf(
				"the notification exceeds %d MiB or the server's free memory, and was read only in part; send smaller groups",
				alerts.MaxBytes>>20)}
	case n.Truncated:
		return &model.Error{Kind: model.KindMalformed, Op: "read", Target: "truncatedAlerts",
			Detail: "the sender left out alerts; set max_alerts (in Grafana, Max Alerts) to 0"}
	}
	return nil
}

// fireAlerts performs the trigger's action if one of the firing alerts is new, and records the alerts that have resolved.
func (t Triggers) fireAlerts(
	ctx context.Context, req Request, token *fsm.Token, firing []model.Alert, resolved []model.AlertID,
) (*hoistv1.FireTriggerResponse, error) {
	if o := req.Options; o != nil &&
		!proto.Equal(o, &hoistv1.WriteOptions{RequestId: o.GetRequestId(), Comment: o.GetComment(), DryRun: o.GetDryRun(),
			Confirmed: o.GetConfirmed()}) {
		return nil, rest.Malformed("write options",
			"a trigger acts immediately and unconditionally; send only a request ID, a comment or the dry-run option")
	}
	req.Caller.Actor = token.Actor("", "")
	scope := model.Scope{Tenant: token.Tenant, Environment: token.Environments[0]}
	out := &hoistv1.FireTriggerResponse{Result: triggerResolved, Action: string(token.Action), Flags: token.Flags}
	if len(firing) > 0 {
		out.Result = triggerDuplicate
	}
	resolved = slices.DeleteFunc(slices.Clone(resolved), func(a model.AlertID) bool { return !slices.Contains(token.Received.Firing, a) })
	// A stale history lacks alerts but has no wrong ones, so a repeated notification needs no log entry. fsm.Apply decides all other cases.
	var err error
	if !slices.ContainsFunc(firing, func(a model.Alert) bool { return !token.Received.Contains(a.AlertID) }) {
		if len(resolved) > 0 {
			_, err = t.write(ctx, req, fixedCommand(fsm.FireTrigger{Scope: scope, Resolved: resolved}))
		}
		return out, err
	}
	out.Receipt, err = t.write(ctx, req, fixedCommand(fsm.FireTrigger{Scope: scope, Alerts: firing, Resolved: resolved}))
	if err != nil {
		return nil, err
	}
	if out.Receipt.GetChanged() || slices.ContainsFunc(firing, func(a model.Alert) bool { return a.Fingerprint == "" }) {
		out.Result = triggerFired
	}
	if env, ok := t.store.State().Environment(scope.Tenant, scope.Environment); ok {
		for _, key := range env.UnusableFlags(&token.Grant) {
			cause := " no longer exists"
			if f, exists := env.Flag(key); exists && !token.Scope.Matches(key, f.Flag().Owner) {
				cause = " has left the trigger's scope"
			}
			warning := problem.New(problem.NoMatch, "flag %q%s and was skipped", key, cause)
			problem.AddWarnings(out.GetReceipt(), warning.About(model.ObjectFlag, key).WithRemedy("create another trigger"))
		}
	}
	return out, nil
}
