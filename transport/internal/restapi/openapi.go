package restapi

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/flagmanifest"
	"github.com/hoistflags/hoist/internal/format/schema"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// These types describe bodies that are assembled from stored JSON or written by hand, so nothing encodes them.
type (
	flagState struct {
		evaluator.Flag
		serverFields
	}
	configState struct{ flagState }
	configInput struct{ flagState }

	segmentState struct {
		evaluator.Segment
		serverFields
	}
	evaluateRequest struct {
		Context map[string]any `json:"context,omitempty"` // Evaluation context: targetingKey and any other attributes.
	}
	// problemBody is an error response (RFC 9457).
	problemBody struct {
		Type      string `json:"type"`
		Title     string `json:"title"`
		Status    int    `json:"status"`
		Detail    string `json:"detail,omitempty"`
		Instance  string `json:"instance,omitempty"`
		Code      string `json:"code"` // Stable error code for programs.
		RequestID string `json:"requestId,omitempty"`
		// More specific code, such as `unknown-flag`, if the error has one.
		Subcode string `json:"subcode,omitempty"`
		// Current state of the object, if that state does not permit the requested action.
		CurrentState string `json:"currentState,omitempty"`
		// Actions that the object permits in the state `currentState`.
		Allowed []string            `json:"allowed,omitempty"`
		Hint    string              `json:"hint,omitempty"`   // Suggested remedy.
		Errors  []evaluator.Problem `json:"errors,omitempty"` // One entry per invalid field.
		*rest.Position
	}
)

// bodyTypes maps the schema names of rest/operations.json to the Go types of the bodies. Nested types are listed only where their Go name
// would differ from the released schema name, or conflict with another one.
func bodyTypes() map[string]any {
	return map[string]any{
		"Position": rest.Position{}, "Waiting": waitingBody{}, "Reason": reasonRequest{},
		"Problem": problemBody{}, "FieldProblem": evaluator.Problem{},

		"FlagState": flagState{}, "FlagList": rest.List[flagState]{}, "FlagSplit": evaluator.Split{},
		"Enabled": enabledBody{}, "Toggle": toggleRequest{}, "EvaluateBody": evaluateRequest{}, "Evaluation": evaluationBody{},
		"StaleList": staleList{}, "Split": splitBody{}, "SplitPlan": splitRequest{},
		"Config": configInput{}, "ConfigState": configState{}, "ConfigList": rest.List[configState]{},
		"ConfigExport": rest.List[configInput]{}, "ConfigImport": importRequest{}, "Imported": importedBody{},
		"SegmentState": segmentState{}, "SegmentList": rest.List[segmentState]{},
		"VersionList": rest.List[versionBody]{}, "VersionDiff": versionDiffBody{}, "Rollback": restoreRequest{},

		"AuditList": auditList{}, "AuditRow": auditBody{}, "AuditReport": auditReport{},
		"HistoryQuery": evaluateAtBody{}, "ChangesQuery": changesBody{}, "Revert": revertBody{},
		"Offboard": offboardRequest{}, "FlagManifest": flagmanifest.Manifest{},
		"Tenant": tenantBody{}, "TenantList": rest.List[tenantBody]{},
		"Environment": environmentBody{}, "EnvironmentList": rest.List[environmentBody]{}, "NewEnvironment": environmentRequest{},
		"EnvironmentOrder": environmentOrder{}, "Policy": model.Policy{}, "EffectivePolicy": policyBody{},

		"Plan": model.Plan{}, "PlanMetric": model.Metric{}, "PlanApproval": model.Approval{}, "Move": rolloutActionRequest{},
		"Template": templateBody{}, "TemplateList": rest.List[templateBody]{}, "PlanTemplate": model.PlanTemplate{},
		"TemplateStart": operations.TemplateStart{},
		"ScheduleState": scheduleBody{}, "ScheduleList": rest.List[scheduleBody]{}, "OneTimeSchedule": operations.ScheduleRequest{},
		"Route": routeBody{}, "RouteList": rest.List[routeBody]{}, "RoutePlan": model.RoutePlan{},

		"NewNotificationTarget": newTargetRequest{}, "NotificationTargetUpdate": targetUpdateRequest{},

		"Experiment": experimentBody{}, "ExperimentList": rest.List[experimentBody]{}, "ExperimentPlan": experimentPlanBody{},
		"ExperimentMove": experimentActionRequest{}, "Events": eventBatch{}, "EventUnits": units{},
		"Metric": metricBody{}, "MetricList": rest.List[metricBody]{}, "MetricPlan": model.OutcomeMetric{},
		"MetricCounters": model.Counters{},

		"Promotion": promotionBody{}, "PromotionList": promotionList{}, "NewPromotion": promotionRequest{}, "PromotionItem": itemBody{},
		"PromotionFinding": fsm.Finding{}, "PromotionDiff": diffBody{}, "PromotionHistory": promotionHistory{},
		"PromotionDrift": promotionDrift{},
		"Person":         operatorBody{}, "Present": addedOrRemovedBody{},
		"Impact": impactBody{}, "Change": changeBody{}, "ChangeList": changeList{}, "ChangeMove": changeActionRequest{},
		"ConfigRequest": configChangeRequest{}, "ToggleRequest": toggleChangeRequest{},
	}
}

// Schemas returns the JSON of components.schemas in the OpenAPI document of Routes.
func Schemas() ([]byte, error) {
	d := schema.Reflect(bodyTypes())
	schema.AddPlanForms(d)
	schema.AddTemplateForms(d)
	addMessages(d)
	addRequestVariants(d)
	addEnumerations(d)
	d.Set("Anything", &schema.Schema{Type: "object"})
	for _, name := range []string{"Problem", "EvaluateBody"} {
		d.Get(name).AdditionalProperties = nil
	}
	schema.Property(d.Get("ConfigImport"), "items").Items = schema.Ref("Config")
	schema.Property(d.Get("Promotion"), "rollbackOf").Deprecated = true
	return d.Encode("#/components/schemas/")
}

// addMessages defines the responses that are encoded from protobuf messages.
func addMessages(d *schema.Definitions) {
	d.AddMessage(&hoistv1.ListTenantMembersResponse{})
	d.AddMessage(&hoistv1.OffboardMemberResponse{})
	d.AddMessage(&hoistv1.GetUsageResponse{})
	d.AddMessage(&hoistv1.ListUsageResponse{})
	d.AddMessage(&hoistv1.StartRolloutResponse{})
	d.AddMessage(&hoistv1.ListRolloutsResponse{})
	d.AddMessage(&hoistv1.MoveRolloutResponse{})
	d.AddMessage(&hoistv1.ListClientsResponse{})
	d.AddMessage(&hoistv1.WaitForDeliveryResponse{})
	d.AddMessage(&hoistv1.ListMetricSourcesResponse{})
	d.AddMessage(&hoistv1.FireTriggerResponse{})
	d.AddMessage(&hoistv1.EvaluateAtResponse{})
	d.AddMessage(&hoistv1.ResultChangesResponse{})
	d.AddMessage(&hoistv1.DiffRevertResponse{})
	d.AddMessage(&hoistv1.RevertResponse{})
	d.AddMessage(&hoistv1.ListNotificationTargetsResponse{})
	d.AddMessage(&hoistv1.GetNotificationTargetResponse{})
	d.AddMessage(&hoistv1.NotificationTargetReceipt{})
	d.AddMessage(&hoistv1.TestNotificationTargetResponse{})
	d.AddMessage(&hoistv1.ListGuardsResponse{})
	d.AddMessage(&hoistv1.CancelGuardResponse{})
	d.AddMessage(&hoistv1.MeasureGuardResponse{})
	d.AddMessage(&hoistv1.AcceptGuardResponse{})
	d.Set("EventResults", d.AddMessage(&hoistv1.RecordEventsResponse{}))

	results := d.AddMessage(&hoistv1.ExperimentResults{})
	schema.Property(results, "verdict").Enum = schema.Enum("nobody", "undecided", "better", "worse", "untrusted")
	schema.Property(results, "words").Description = "The verdict in one sentence."
	schema.Property(results, "metrics").
		Description = "Results by metric, the primary metric first. " +
		"A response for one experiment includes up to 60 earlier results of each metric."
	schema.Property(results, "notes").Description = "Caveats about the numbers."
	d.Set("ExperimentResults", results)
	schema.Property(d.Get("Experiment"), "results").Ref = schema.Ref("ExperimentResults").Ref
}

// addRequestVariants defines the requests that share a Go type with another body, but require or permit other fields.
func addRequestVariants(d *schema.Definitions) {
	for _, name := range []string{"killed", "exposures"} {
		d.Get("SegmentState").Properties.Delete(name)
	}
	d.Copy("FlagState", "Flag").Required = []string{"key", "type"}
	d.Copy("SegmentState", "Segment").Required = []string{"key"}
	d.Get("Config").Required = []string{"key", "value"}
	d.Get("ConfigState").Required = append(d.Get("ConfigState").Required, "value")
	schema.Optional(d.Get("Tenant"), "name")
	for _, name := range []string{"ExperimentPlan", "MetricPlan", "PlanTemplate", "RoutePlan"} {
		schema.Optional(d.Get(name), "key") // PUT takes it from the path
	}

	schema.Property(d.Get("OneTimeSchedule"), "action").Enum = scheduleActions
	d.Copy("OneTimeSchedule", "WindowSchedule").Required = []string{"flagId", "action", "startTime", "endTime"}
	d.Copy("OneTimeSchedule", "RecurringSchedule").Required = []string{"flagId", "action", "cron"}
	d.Get("OneTimeSchedule").Required = []string{"flagId", "action", "startTime"}

	actionBySchema := map[string]string{
		"Nothing":      "validate",
		"Agreement":    "approve",
		"Refusal":      "reject",
		"ExecuteMove":  "execute",
		"ScheduleMove": "schedule",
		"RollbackMove": "rollback",
	}
	for name, action := range actionBySchema {
		request := d.Copy("ChangeMove", name)
		for field, actions := range changeActionFields {
			if !slices.Contains(strings.Fields(actions), action) {
				request.Properties.Delete(field)
			}
		}
	}
	d.Get("Refusal").Required = []string{"comment"}
	d.Get("ScheduleMove").Required = []string{"scheduledAt"}
	d.Get("ChangeMove").Properties.Delete("force") // only promotions are rolled back
}

var scheduleActions = schema.Enum(model.ActionEnable, model.ActionDisable, model.ActionValue, model.ActionPercentage,
	model.ActionRemoveTarget)

func addEnumerations(d *schema.Definitions) {
	promotionTypes := schema.Enum(fsm.PromotionFull, fsm.PromotionSelective, fsm.PromotionPattern)
	for path, values := range map[string][]any{
		"Experiment.state":           schema.Enum(operations.ExperimentStates...),
		"Promotion.status":           schema.Enum(operations.PromotionStatuses...),
		"Promotion.promotionType":    promotionTypes,
		"NewPromotion.promotionType": promotionTypes,
		"PromotionItem.kind":         schema.Enum(fsm.ItemFlag, fsm.ItemConfig, fsm.ItemSegment),
		"PromotionItem.change":       schema.Enum(fsm.ChangeAdded, fsm.ChangeModified, fsm.ChangeRemoved),
		"PromotionFinding.severity":  schema.Enum(fsm.SeverityError, fsm.SeverityWarning),
		"ScheduleState.action":       scheduleActions,
		"ScheduleState.kind":         schema.Enum("one-time", "recurring", "window"),
		"ScheduleState.status":       schema.Enum(model.ScheduleStatuses...),
	} {
		name, property, _ := strings.Cut(path, ".")
		schema.Property(d.Get(name), property).Enum = values
	}
}
