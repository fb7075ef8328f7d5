package restapi

import (
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/schedules/zone"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// changeActionFields lists the actions that accept each field of changeActionRequest.
var changeActionFields = map[string]string{
	"comment": anyChangeAction, "diffHash": anyChangeAction, "force": "rollback", "scheduledAt": "schedule", "timezone": "schedule",
}

// changeActionRequest is the body of an action on a change request or promotion.
type changeActionRequest struct {
	Comment string `json:"comment,omitempty"`
	// If true, the promotion is rolled back even if its flags, configs or segments were edited after it was executed.
	Force bool `json:"force,omitzero"`
	// The `diffHash` of the change request or promotion as you reviewed it. If the diff has changed since, the request fails with a
	// conflict.
	// An approval needs it if the request was edited since it was opened.
	DiffHash string `json:"diffHash,omitempty"`
	// When to apply the change: an RFC 3339 time, or a local time in the time zone `timezone`.
	ScheduledAt string `json:"scheduledAt,omitempty"`
	Timezone    string `json:"timezone,omitempty"` // IANA time zone.
}

// decodeChangeAction decodes the body of the named action. It rejects fields that the action does not use, because the sender expects them
// to have an effect.
func decodeChangeAction(ops operations.Changes, r *rest.Call, name string) (c fsm.TransitionChange, err error) {
	body := r.Body
	var in changeActionRequest
	if err := rest.DecodeBody(body, &in); err != nil {
		return c, err
	}
	given := map[string]jsontext.Value{}
	if len(body) > 0 {
		if err := json.Unmarshal(body, &given); err != nil {
			return c, &model.Error{Kind: model.KindMalformed, Op: "read", Target: "body", Detail: err.Error(), Err: err}
		}
	}
	for field := range given {
		if !strings.Contains(" "+changeActionFields[field]+" ", " "+name+" ") {
			return c, operations.FieldProblem("/"+field, "decode.unknown", name+" does not accept this field; remove it")
		}
	}
	c = fsm.TransitionChange{
		ID:      r.HTTP.PathValue("id"),
		Action:  operations.ParsePromotionAction(name),
		Comment: in.Comment,
		Force:   in.Force,
		Hash:    in.DiffHash,
		Zone:    in.Timezone,
	}
	if name == "schedule" {
		c.At, err = parseScheduledAt(ops, in.ScheduledAt, in.Timezone)
	}
	return c, err
}

// parseScheduledAt parses an RFC 3339 time, or a local time in the named time zone, into Unix milliseconds.
func parseScheduledAt(ops operations.Changes, text, name string) (int64, error) {
	if text == "" {
		return 0, operations.FieldProblem("/scheduledAt", "schedule.time", "a time is required, such as 2026-12-01T06:00:00Z")
	}
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		return at.UnixMilli(), nil
	}
	if _, err := zone.Load(name); err != nil {
		return 0, operations.FieldProblem("/timezone", "schedule.time", err.Error())
	}
	at, err := ops.ParseTime(text, name)
	if err != nil {
		return 0, operations.FieldProblem("/scheduledAt", "schedule.time",
			text+" is not a valid time; use 2026-12-01T06:00:00Z, or a local time together with timezone")
	}
	return at.UnixMilli(), nil
}

const anyChangeAction = "validate approve reject request-changes apply execute schedule cancel rollback"
