package transport_test

import (
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// connectOnlyWrites are the procedures that have no REST route. Writes that only REST has are cases without a Connect request.
var connectOnlyWrites = []string{
	"FlagService/SetArchived", "FlagService/EditTags", "FlagService/SetOwner", "SegmentService/EditMembers", "ManifestService/Apply",
	"RolloutService/KillAll", "RolloutService/Freeze", "RolloutService/Unfreeze", "RolloutService/SetBudget",
	"NotificationService/Reencrypt", "RouteService/Report", "SyncService/ReportUse",
	"TokenService/Bootstrap", "TokenService/Create", "TokenService/Revoke", "SessionService/Open", "SessionService/Close",
	"ClusterService/Join", "ClusterService/Remove", "ClusterService/Transfer", "ClusterService/Snapshot", "ClusterService/Finalize",
	"ClusterService/Keyring", "BackupService/Backup", "BackupService/Restore",
}

// pathsWithoutEnvironment are the prefixes of the REST paths that take no environment parameter.
var pathsWithoutEnvironment = []string{"/config/environments", "/config/tenants", "/config/promotions", "/config/approvals", "/guards",
	"/members", "/notification-targets", "/trigger"}

var parityGrants = map[string]model.Grant{
	"root":      {Role: model.RoleAdmin, Everywhere: true},
	"author":    {Role: model.RoleAdmin, Everywhere: true},
	"reviewer":  {Role: model.RoleApprover},
	"viewer":    {Role: model.RoleViewer},
	"editor":    {Role: model.RoleEditor},
	"approver":  {Role: model.RoleApprover},
	"team":      {Role: model.RoleAdmin, Scope: model.Selector{"owner:search"}},
	"staging":   {Role: model.RoleAdmin, Environments: []string{"staging"}},
	"edge":      {Kind: model.TokenEdge, Environments: []string{"dev"}},
	"emergency": {Kind: model.TokenBreakGlass},
}

// paritySetups are the writes that a parityVariant can add to paritySetupSteps.
var paritySetups = map[string][]setupStep{
	"protected": {{request: `PUT /config/environments/dev/policy {"protected":true,"requiredApprovals":1,"rollouts":"approval"}`}},
	"frozen":    {{request: `RolloutService/Freeze {"reason":"incident","of":"tenant"}`}},
}

const (
	guardTemplatePlan = `{"steps":[{"setWeight":10},{"hold":{}}],"analysis":{"background":{"metrics":[` +
		`{"name":"errors","scope":"global","interval":"1m","failureCondition":"result > 1","web":{"url":"http://metrics.invalid"}}]}}}`
	chatTarget = `{"key":"chat","settings":{"format":"slack"},"url":"https://chat.test/a"}`
	futureTime = `"2190-12-24T18:00:00Z"`

	errInvalid  = string(model.KindInvalid)
	errNotFound = string(model.KindNotFound)
	errExists   = string(model.KindExists)
	errConflict = string(model.KindConflict)
	errIllegal  = string(model.KindIllegal)
	errState    = string(model.KindState)
)

// replaceFlagKey returns a JSON document about the flag "checkout" for another flag.
func replaceFlagKey(document, key string) string {
	return strings.ReplaceAll(document, "checkout", key)
}

// withFields adds fields to a JSON object.
func withFields(object, fields string) string { return "{" + fields + "," + object[1:] }

// paritySetupSteps returns the writes that create the objects that the cases refer to.
func paritySetupSteps() []setupStep {
	var steps []setupStep
	add := func(variable, request string) { steps = append(steps, setupStep{request: request, variable: variable}) }
	addAs := func(token, request string) { steps = append(steps, setupStep{request: request, token: token}) }
	addPromotion := func(variable, target string, actions ...string) {
		add("", `POST /config/environments {"key":"`+target+`"}`)
		add("", `PUT /config/environments/`+target+`/policy {"allowFrom":["source"]}`)
		add(variable, "POST /config/promotions "+apitest.PromotionBody("source", target, "FULL", ""))
		for _, action := range actions {
			addAs(map[string]string{"approve": "reviewer"}[action], "POST /config/promotions/$"+variable+"/"+action)
		}
	}
	for _, key := range []string{"spare", "killed", "rolling", "halted", "timed", "tested", "routed", "reviewed"} {
		add("", "POST "+flagsPath+" "+replaceFlagKey(apitest.CheckoutFlagJSON, key))
	}
	add("",
		"POST "+flagsPath+" "+strings.Replace(replaceFlagKey(apitest.CheckoutFlagJSON, "disabled"), `"enabled":true`, `"enabled":false`, 1))
	add("flag", "POST "+flagsPath+" "+apitest.CheckoutFlagJSON)
	add("", "PUT "+flagsPath+"/checkout "+withFields(apitest.CheckoutFlagJSON, `"name":"second"`))
	add("config", "POST "+configsPath+" "+configJSON("limit", "one"))
	add("", "PUT "+configsPath+"/limit "+configJSON("limit", "two"))
	add("segment", "POST "+segmentsPath+" "+segmentJSON("staff", "u1"))
	add("", "PUT "+segmentsPath+`/staff {"owner":"payments","rules":[{"if":[{"attribute":"plan","operator":"in","values":["pro"]}]}]}`)
	add("", "POST "+flagsPath+`/killed/kill {"reason":"incident"}`)
	add("rollout", "POST /rollouts "+replaceFlagKey(rolloutPlanJSON, "rolling"))
	add("pausedRollout", "POST /rollouts "+strings.Replace(replaceFlagKey(rolloutPlanJSON, "halted"), `"r"`, `"h"`, 1))
	add("", "POST /rollouts/$pausedRollout/pause")
	add("schedule", "POST /config/schedules/one-time "+replaceFlagKey(oneTimeScheduleBody("DISABLE"), "timed"))
	add("pausedSchedule", "POST /config/schedules/one-time "+replaceFlagKey(oneTimeScheduleBody("DISABLE"), "routed"))
	add("", "POST /config/schedules/$pausedSchedule/pause")
	add("", "PUT /metrics/sales "+salesMetricJSON)
	add("", "PUT /metrics/unused "+salesMetricJSON)
	add("", "POST /experiments "+ordersExperimentPlan)
	add("", "POST /experiments "+strings.Replace(replaceFlagKey(ordersExperimentPlan, "tested"), "orders", "live", 1))
	add("", "POST /experiments/live/start")
	add("", "POST /routes "+replaceFlagKey(shopRoute, "routed"))
	addAs("edge", `RouteService/Report {"reports":[{"route":"shop","output":{"name":"web-1","kind":"haproxy"}}]}`)
	add("", `PUT /templates/standard {"default":true,"plan":`+guardTemplatePlan+`}`)
	add("", `PUT /templates/unused {"plan":`+templatePlan+`}`)
	add("", "POST /notification-targets "+chatTarget)
	add("", `POST /config/tenants {"key":"acme"}`)
	add("trigger", `TokenService/Create {"kind":"trg","name":"alerts","environments":["dev"],"action":"kill","flags":["checkout"]}`)
	add("", `POST /config/environments {"key":"source"}`) // an edit in dev would make promotions from there stale
	add("", `PUT /config/environments/source/policy {"requiredApprovals":0}`)
	add("", `FlagService/Put {"environment":"source","flag":`+apitest.CheckoutFlagJSON+`}`)
	addPromotion("newPromotion", "qa1")
	addPromotion("validPromotion", "qa2", "validate")
	addPromotion("approvedPromotion", "qa3", "validate", "approve")
	addPromotion("donePromotion", "qa4", "validate", "approve", "execute")
	add("", `POST /config/environments {"key":"empty"}`)
	add("", `PUT /config/environments/dev/policy {"requiredApprovals":1}`)
	add("change", `POST /config/approvals/flags/reviewed/toggle {}`)
	add("approvedChange", `POST /config/approvals/flags/routed/toggle {}`)
	addAs("reviewer", "POST /config/approvals/$approvedChange/approve")
	add("", `PUT /config/environments/dev/policy {"guard":"1h"}`)
	add("guard", "POST "+configsPath+" "+configJSON("guarded", "one"))
	add("cancelled", "POST "+configsPath+" "+configJSON("unverified", "one"))
	add("", "POST /guards/$cancelled/cancel")
	add("", `PUT /config/environments/dev/policy {"guard":"0s"}`)
	add("last", "POST "+segmentsPath+" "+segmentJSON("crew", "u1"))
	add("", "PUT "+segmentsPath+"/crew "+segmentJSON("crew", "u2"))
	return steps
}

// typicalCase returns an accepted write that is also sent with each of parityVariants.
func typicalCase(name, connect, rest string) parityCase {
	return parityCase{name: name, connect: connect, rest: rest, typical: true}
}

func acceptedCase(name, connect, rest string) parityCase {
	return parityCase{name: name, connect: connect, rest: rest}
}

func rejectedCase(name, code, connect, rest string) parityCase {
	return parityCase{name: name, connect: connect, rest: rest, want: code}
}

func (c parityCase) withWarning(part string) parityCase {
	c.warning = part
	return c
}

func (c parityCase) withToken(name string) parityCase {
	c.token = name
	return c
}

func (c parityCase) withCiphertext() parityCase {
	c.encrypted = true
	return c
}

const (
	// mustNotExist is the Connect equivalent of a POST to a collection.
	mustNotExist = `"write":{"expectedRevision":0}`
	// textAsComment is the Connect equivalent of textAsReason, for writes whose message has no reason.
	textAsComment = `"write":{"comment":"$text"}`
	textAsReason  = `{"reason":"$text"}`
)

// parityCases returns the cases by area.
func parityCases() map[string][]parityCase {
	return map[string][]parityCase{"items": itemParityCases(), "flags": flagParityCases(), "environments": environmentParityCases(),
		"changes": changeParityCases(), "promotions": promotionParityCases(),
		"schedules": scheduleParityCases(), "rollouts": rolloutParityCases(),
		"experiments": experimentParityCases(), "routes": routeParityCases(), "access": accessParityCases()}
}

// itemParityCases returns the writes that flags, configs and segments share.
func itemParityCases() (cases []parityCase) {
	for _, kind := range []struct {
		name, service, field, path, key string
		definition                      func(key string) string
	}{
		{"flag", "FlagService", "flag", flagsPath, "checkout", func(key string) string {
			return replaceFlagKey(editedCheckoutFlagJSON, key)
		}},
		{"config", "FlagService", "flag", configsPath, "limit", func(key string) string { return configJSON(key, "new") }},
		{"segment", "SegmentService", "segment", segmentsPath, "staff", func(key string) string { return segmentJSON(key, "new") }},
	} {
		put := func(definition string) string { return kind.service + `/Put {"` + kind.field + `":` + definition + `}` }
		create := func(definition string) string { return strings.Replace(put(definition), "{", "{"+mustNotExist+",", 1) }
		restore := func(key, revision string) (connect, rest string) {
			return kind.service + `/Restore {"key":"` + key + `","revision":` + revision + `}`,
				"POST " + kind.path + "/" + key + `/rollback {"version":` + revision + `}`
		}
		restoreCase := func(name, code, key, revision string) parityCase {
			connect, rest := restore(key, revision)
			return parityCase{name: kind.name + " restore" + name, connect: connect, rest: rest, want: code, typical: code == ""}
		}
		fresh, existing, first := kind.definition("fresh"), kind.definition(kind.key), "$"+kind.name+"Revision"
		badKey, badText := kind.definition("a b"), withFields(fresh, `"description":"a\u0000b"`)
		deleted := map[string]string{"flag": "spare", "config": "limit", "segment": "staff"}[kind.name]
		cases = append(cases,
			typicalCase(kind.name+" create", create(fresh), "POST "+kind.path+" "+fresh),
			rejectedCase(kind.name+" create existing", errExists, create(existing), "POST "+kind.path+" "+existing),
			rejectedCase(kind.name+" create with invalid key", errInvalid, create(badKey), "POST "+kind.path+" "+badKey),
			rejectedCase(kind.name+" create with control character", errInvalid, create(badText), "POST "+kind.path+" "+badText),
			rejectedCase(kind.name+" create empty", errInvalid, create("{}"), "POST "+kind.path+" {}"),
			typicalCase(kind.name+" replace", put(existing), "PUT "+kind.path+"/"+kind.key+" "+existing),
			acceptedCase(kind.name+" put new", put(fresh), "PUT "+kind.path+"/fresh "+fresh),
			typicalCase(kind.name+" delete", kind.service+`/Delete {"key":"`+deleted+`"}`, "DELETE "+kind.path+"/"+deleted),
			rejectedCase(kind.name+" delete missing", errNotFound, kind.service+`/Delete {"key":"none"}`, "DELETE "+kind.path+"/none"),
			restoreCase("", "", kind.key, first),
			restoreCase(" missing item", errNotFound, "none", first),
			restoreCase(" missing version", errNotFound, kind.key, "1"),
			restoreCase(" without version", errInvalid, kind.key, "0"),
		)
	}
	return cases
}

func flagParityCases() []parityCase {
	unreachableRule := withFields(editedCheckoutFlagJSON,
		`"rules":[{"id":"a","then":{"variant":"on"}},{"id":"b","then":{"variant":"off"}}]`)
	paddedKey, ownerless := segmentJSON("crew", " u1"), segmentJSON("staff", "u1")
	return []parityCase{
		acceptedCase("flag replace with lint finding", `FlagService/Put {"flag":`+unreachableRule+`}`,
			"PUT "+flagsPath+"/checkout "+unreachableRule).
			withWarning("/rules/"),
		acceptedCase("segment replace with lint finding", `SegmentService/Put {"segment":`+paddedKey+`}`,
			"PUT "+segmentsPath+"/crew "+paddedKey).
			withWarning("/include/0"),
		acceptedCase("segment replace without its rules", `SegmentService/Put {"segment":`+ownerless+`}`,
			"PUT "+segmentsPath+"/staff "+ownerless).
			withWarning("1 of its 1 rule"),
		typicalCase("flag disable", `FlagService/SetEnabled {"key":"checkout"}`, "POST "+flagsPath+`/checkout/toggle {"enabled":false}`),
		acceptedCase("flag toggle", `FlagService/SetEnabled {"key":"checkout"}`, "POST "+flagsPath+`/checkout/toggle`),
		acceptedCase("flag enable enabled", `FlagService/SetEnabled {"key":"checkout","enabled":true}`,
			"POST "+flagsPath+`/checkout/toggle {"enabled":true}`),
		rejectedCase("flag disable missing", errNotFound, `FlagService/SetEnabled {"key":"none"}`,
			"POST "+flagsPath+`/none/toggle {"enabled":false}`),
		typicalCase("flag kill", `FlagService/Kill {"key":"checkout","reason":"$text"}`, "POST "+flagsPath+"/checkout/kill "+textAsReason),
		acceptedCase("flag kill without body", `FlagService/Kill {"key":"checkout"}`, "POST "+flagsPath+"/checkout/kill"),
		acceptedCase("flag kill killed", `FlagService/Kill {"key":"killed"}`, "POST "+flagsPath+"/killed/kill"),
		acceptedCase("flag kill during rollout", `FlagService/Kill {"key":"rolling"}`, "POST "+flagsPath+"/rolling/kill"),
		acceptedCase("flag kill in emergency", `FlagService/Kill {"key":"checkout","reason":"$text"}`,
			"POST "+flagsPath+"/checkout/kill "+textAsReason).
			withToken("emergency"),
		rejectedCase("flag kill missing", errNotFound, `FlagService/Kill {"key":"none"}`, "POST "+flagsPath+"/none/kill"),
		typicalCase("flag unkill", `FlagService/Unkill {"key":"killed",`+textAsComment+`}`,
			"POST "+flagsPath+"/killed/unkill "+textAsReason),
		acceptedCase("flag unkill live", `FlagService/Unkill {"key":"checkout"}`, "POST "+flagsPath+"/checkout/unkill"),
		rejectedCase("flag unkill missing", errNotFound, `FlagService/Unkill {"key":"none"}`, "POST "+flagsPath+"/none/unkill"),
		typicalCase("config import", "",
			"POST "+configsPath+`/import {"items":[`+configJSON("limit", "new")+`,`+configJSON("fresh", "new")+`]}`),
		typicalCase("split set", "", `PUT /splits/checkout {"weights":{"on":40,"off":60}}`),
		typicalCase("history revert", `HistoryService/Revert {"at":"$lastRevision"}`, `POST /config/history/revert {"at":"$lastRevision"}`),
		rejectedCase("history revert without point", errInvalid, `HistoryService/Revert {}`, `POST /config/history/revert {}`),
		typicalCase("guard cancel", `GuardService/Cancel {"id":"$guard",`+textAsComment+`}`, "POST /guards/$guard/cancel "+textAsReason),
		rejectedCase("guard cancel missing", errNotFound, `GuardService/Cancel {"id":"1"}`, "POST /guards/1/cancel"),
		typicalCase("guard accept", `GuardService/Accept {"id":"$guard",`+textAsComment+`}`, "POST /guards/$guard/accept "+textAsReason),
		rejectedCase("guard accept missing", errNotFound, `GuardService/Accept {"id":"1"}`, "POST /guards/1/accept"),
		typicalCase("guard measure", `GuardService/Measure {"id":"$cancelled",`+textAsComment+`}`,
			"POST /guards/$cancelled/measure "+textAsReason),
		rejectedCase("guard measure missing", errNotFound, `GuardService/Measure {"id":"1"}`, "POST /guards/1/measure"),
	}
}

// sameBodyCase returns a case whose body is the same in both protocols. It is typical if it has no error code.
func sameBodyCase(name, code, procedure, route, body string) parityCase {
	return parityCase{name: name, connect: procedure + " " + body, rest: route + " " + body, want: code, typical: code == ""}
}

func environmentParityCases() []parityCase {
	const environments, tenants = "/config/environments", "/config/tenants"
	policyCase := func(name, code, connect, rest string) parityCase {
		return rejectedCase("policy "+name, code, "EnvironmentService/SetPolicy "+connect, "PUT "+environments+"/$env/policy"+rest)
	}
	return []parityCase{
		sameBodyCase("environment create", "", "EnvironmentService/Create", "POST "+environments, `{"key":"qa","name":"QA"}`),
		acceptedCase("environment create existing", `EnvironmentService/Create {"key":"dev"}`, "POST "+environments+` {"key":"dev"}`),
		sameBodyCase("environment create without key", errInvalid, "EnvironmentService/Create", "POST "+environments, `{}`),
		sameBodyCase("environment order", "", "EnvironmentService/Order", "PUT "+environments,
			`{"environments":["staging","dev","production","source","qa1","qa2","qa3","qa4","empty"]}`),
		sameBodyCase("environment order incomplete", errInvalid, "EnvironmentService/Order",
			"PUT "+environments, `{"environments":["dev"]}`),
		typicalCase("environment delete", `EnvironmentService/Delete {"key":"empty"}`, "DELETE "+environments+"/empty"),
		rejectedCase("environment delete missing", errNotFound, `EnvironmentService/Delete {"key":"none"}`, "DELETE "+environments+"/none"),
		typicalCase("policy set",
			`EnvironmentService/SetPolicy {"policy":{"maxStep":25,"protected":true},"fields":["maxStep","protected"]}`,
			"PUT "+environments+`/$env/policy {"maxStep":25000,"protected":true}`),
		policyCase("set every field", "",
			`{"policy":{"requiredApprovals":2,"approvers":["g"],"allowFrom":["staging"],"temporaryOwner":true,`+
				`"rollouts":"templates","guard":"15m","guardTemplate":"standard","teamApproval":true,"editorsMayKill":true},`+
				`"fields":["requiredApprovals","approvers",`+
				`"allowFrom","temporaryOwner","rollouts","guard","guardTemplate","teamApproval","editorsMayKill"]}`,
			` {"requiredApprovals":2,"approvers":["g"],"allowFrom":["staging"],"temporaryOwner":true,"rollouts":"templates","guard":"15m",`+
				`"guardTemplate":"standard","teamApproval":true,"editorsMayKill":true}`),
		policyCase("set nothing", "", `{}`, ""),
		policyCase("reset", "", `{"defaults":true}`, "?defaults=true"),
		policyCase("clear lists", "", `{"fields":["approvers","allowFrom","approverScopes"]}`,
			` {"approvers":[],"allowFrom":[],"approverScopes":{}}`),
		policyCase("turn guard off", "", `{"policy":{"guard":"off"},"fields":["guard"]}`, ` {"guard":"0s"}`),
		policyCase("with unmatched approver scope", "",
			`{"policy":{"approvers":["g"],"approverScopes":{"g":{"terms":["key:chekout.*"]}}},"fields":["approvers","approverScopes"]}`,
			` {"approvers":["g"],"approverScopes":{"g":["key:chekout.*"]}}`).withWarning("matches no flag"),
		policyCase("with negative approvals", errInvalid, `{"policy":{"requiredApprovals":-1},"fields":["requiredApprovals"]}`,
			` {"requiredApprovals":-1}`),
		policyCase("with too large step", errInvalid, `{"policy":{"maxStep":101},"fields":["maxStep"]}`, ` {"maxStep":101000}`),
		acceptedCase("policy set with token of that environment",
			`EnvironmentService/SetPolicy {"environment":"staging","policy":{"maxStep":25},"fields":["maxStep"]}`,
			"PUT "+environments+`/staging/policy {"maxStep":25000}`).withToken("staging"),
		sameBodyCase("tenant create", "", "TenantService/Create", "POST "+tenants, `{"key":"globex","name":"Globex"}`),
		acceptedCase("tenant create existing", `TenantService/Create {"key":"acme"}`, "POST "+tenants+` {"key":"acme"}`),
		sameBodyCase("tenant create without key", errInvalid, "TenantService/Create", "POST "+tenants, `{}`),
		typicalCase("tenant delete", `TenantService/Delete {"key":"acme"}`, "DELETE "+tenants+"/acme"),
		rejectedCase("tenant delete missing", errNotFound, `TenantService/Delete {"key":"none"}`, "DELETE "+tenants+"/none"),
	}
}

// actionCase returns a case for a procedure that takes the ID and the action in its message, and a route that has them in its path.
func actionCase(name, code, procedure, collection, id, action, body string) parityCase {
	idField := "id"
	if collection == "/experiments" {
		idField = "key"
	}
	message := strings.Replace(withFields(body, `"`+idField+`":"`+id+`","move":"`+action+`"`), ",}", "}", 1)
	return rejectedCase(name, code, procedure+" "+message, "POST "+collection+"/"+id+"/"+action+" "+body)
}

func (c parityCase) asTypical() parityCase {
	c.typical = true
	return c
}

func changeParityCases() []parityCase {
	action := func(name, code, id, action, body string) parityCase {
		return actionCase("change "+name, code, "ChangeService/Move", "/config/approvals", id, action, body)
	}
	return []parityCase{
		typicalCase("change open for toggle", "", `POST /config/approvals/flags/checkout/toggle {"justification":"$text"}`),
		typicalCase("change open for config", "", `POST /config/approvals/config/limit {"proposedValue":"new","justification":"$text"}`),
		action("approve", "", "$change", "approve", `{"comment":"$text"}`).asTypical(),
		action("approve own", string(model.KindSelfApproval), "$change", "approve", `{}`).withToken("author"),
		action("approve another diff", errConflict, "$change", "approve", `{"diffHash":"`+strings.Repeat("0", 64)+`"}`),
		action("approve missing", errNotFound, "none", "approve", `{}`),
		action("reject", "", "$change", "reject", `{"comment":"$text"}`).asTypical(),
		action("request changes", "", "$change", "request-changes", `{"comment":"$text"}`),
		action("apply", "", "$approvedChange", "apply", `{}`).asTypical(),
		action("apply unapproved", errState, "$change", "apply", `{}`),
		action("schedule", "", "$approvedChange", "schedule", `{"scheduledAt":`+futureTime+`,"timezone":"Europe/Berlin"}`),
		action("schedule without time", errInvalid, "$approvedChange", "schedule", `{}`),
		action("schedule in unknown time zone", "", "$approvedChange",
			"schedule", `{"scheduledAt":`+futureTime+`,"timezone":"Europe/Nowhere"}`),
		action("cancel", "", "$change", "cancel", `{}`).asTypical(),
		action("cancel with comment", "", "$change", "cancel", `{"comment":"obsolete"}`),
		action("apply with comment", "", "$approvedChange", "apply", `{"comment":"now"}`),
		action("approve promotion", "", "$validPromotion", "approve", `{}`),
	}
}

func promotionParityCases() []parityCase {
	const promotions = "/config/promotions"
	create := func(name, code, body string) parityCase {
		return rejectedCase("promotion create"+name, code, "PromotionService/Create "+body, "POST "+promotions+" "+body)
	}
	action := func(name, code, id, action, body string) parityCase {
		return actionCase("promotion "+name, code, "PromotionService/Move", promotions, id, action, body)
	}
	full := apitest.PromotionBody("$env", "staging", "FULL", `,"notes":"$text"`)
	return []parityCase{
		create("", "", full).asTypical(),
		sameBodyCase("promotion create with trailing slash", "", "PromotionService/Create",
			"POST "+promotions+"/", apitest.PromotionBody("dev", "staging", "FULL", "")),
		create(" with lower-case type", "", apitest.PromotionBody("dev", "staging", "full", "")),
		create(" with unused field", errInvalid, apitest.PromotionBody("dev", "staging", "FULL", `,"flagIds":["spare"]`)),
		create(" forced", "", apitest.PromotionBody("dev", "staging", "FULL", `,"force":true`)),
		create(" without type", errInvalid, apitest.PromotionBody("dev", "staging", "", "")),
		create(" without target", errInvalid, apitest.PromotionBody("dev", "", "FULL", "")),
		create(" against the pipeline", string(model.KindPipeline), apitest.PromotionBody("staging", "dev", "FULL", "")),
		action("validate", "", "$newPromotion", "validate", `{}`).asTypical(),
		action("validate missing", errNotFound, "none", "validate", `{}`),
		action("approve", "", "$validPromotion", "approve", `{"comment":"$text"}`).asTypical(),
		action("approve unvalidated", errState, "$newPromotion", "approve", `{}`),
		action("approve change request", errNotFound, "$change", "approve", `{}`),
		action("reject", "", "$validPromotion", "reject", `{"comment":"$text"}`).asTypical(),
		action("execute", "", "$approvedPromotion", "execute", `{}`).asTypical(),
		action("execute unapproved", errState, "$validPromotion", "execute", `{}`),
		action("schedule", "", "$approvedPromotion", "schedule", `{"scheduledAt":`+futureTime+`}`).asTypical(),
		action("schedule in the past", errInvalid, "$approvedPromotion", "schedule", `{"scheduledAt":"1999-01-01T00:00:00Z"}`),
		action("schedule in unknown time zone", "", "$approvedPromotion",
			"schedule", `{"scheduledAt":`+futureTime+`,"timezone":"Europe/Nowhere"}`),
		action("roll back", "", "$donePromotion", "rollback", `{"comment":"$text"}`).asTypical(),
		action("roll back with force", "", "$donePromotion", "rollback", `{"force":true}`),
		typicalCase("promotion cancel", `PromotionService/Move {"id":"$newPromotion","move":"cancel"}`,
			"DELETE "+promotions+"/$newPromotion"),
	}
}

func scheduleParityCases() []parityCase {
	restNames := strings.NewReplacer(`"flag"`, `"flagId"`, `"start"`, `"startTime"`, `"end"`, `"endTime"`)
	create := func(name, code, kind, fields string) parityCase {
		body := `{"environment":"$env",` + fields + `}`
		return rejectedCase("schedule create "+name, code, `ScheduleService/Create {"schedule":`+body+`}`,
			"POST /config/schedules/"+kind+" "+restNames.Replace(body))
	}
	action := func(name, code, method, route, id string) parityCase {
		return parityCase{name: "schedule " + name, want: code, typical: code == "",
			connect: "ScheduleService/" + method + ` {"id":"` + id + `",` + textAsComment +
				`}`, rest: strings.Replace(route, "ID", id, 1) + " " + textAsReason}
	}
	const once = `"flag":"checkout","start":` + futureTime
	return []parityCase{
		create("one-time", "", "one-time", once+`,"name":"night","action":"DISABLE"`).asTypical(),
		create("window", "", "window", once+`,"end":"2190-12-25T18:00:00Z","action":"SET_VALUE","targetValue":false`).asTypical(),
		create("recurring", "", "recurring", `"flag":"checkout","cron":"0 8 * * *","timezone":"Europe/Berlin","action":"DISABLE"`).
			asTypical(),
		create("permanent", "", "one-time", once+`,"action":"DISABLE","land":true,"metadata":{"ticket":"7"}`),
		create("percentage", "", "one-time", once+`,"action":"SET_PERCENTAGE","targetValue":"off","targetPercentage":12.5`),
		create("zero percentage", "", "one-time", once+`,"action":"SET_PERCENTAGE","targetValue":"off","targetPercentage":0`),
		create("too fine percentage", errInvalid,
			"one-time", once+`,"action":"SET_PERCENTAGE","targetValue":"off","targetPercentage":0.0001`),
		create("without action", errInvalid, "one-time", once),
		create("without time", errInvalid, "one-time", `"flag":"checkout","action":"DISABLE"`),
		create("with invalid cron", errInvalid, "recurring", `"flag":"checkout","cron":"daily","action":"DISABLE"`),
		create("for missing flag", errNotFound, "one-time", replaceFlagKey(once, "none")+`,"action":"DISABLE"`),
		action("pause", "", "Pause", "POST /config/schedules/ID/pause", "$schedule"),
		action("resume", "", "Resume", "POST /config/schedules/ID/resume", "$pausedSchedule"),
		action("delete", "", "Delete", "DELETE /config/schedules/ID", "$schedule"),
		rejectedCase("schedule pause missing", errNotFound, `ScheduleService/Pause {"id":"none"}`, "POST /config/schedules/none/pause"),
	}
}

func rolloutParityCases() []parityCase {
	start := func(name, code, plan string) parityCase {
		return rejectedCase("rollout start"+name, code, `RolloutService/Start {"plan":`+strconv.Quote(plan)+`}`, "POST /rollouts "+plan)
	}
	fromTemplate := func(name, code, body string) parityCase {
		return rejectedCase("rollout start from "+name, code, `RolloutService/Start {"fromTemplate":`+body+`}`,
			"POST /rollouts/from-template "+body)
	}
	action := func(name, code, id, action, body string) parityCase {
		return actionCase("rollout "+name, code, "RolloutService/Move", "/rollouts", id, action, body)
	}
	putTemplate := func(name, code, key, plan string) parityCase {
		return rejectedCase("template "+name, code,
			`TemplateService/Put {"key":"`+key+`","description":"d","plan":`+strconv.Quote(plan)+`}`,
			"PUT /templates/"+key+` {"description":"d","plan":`+plan+`}`)
	}
	plan := strings.Replace(rolloutPlanJSON, `"r"`, `"new"`, 1)
	enable := func(name, code, plan string) parityCase {
		return rejectedCase("rollout enable"+name, code, `RolloutService/Start {"enable":true,"plan":`+strconv.Quote(plan)+`}`,
			"POST /rollouts?enable=true "+plan)
	}
	const disabledFlag = `{"template":"unused","flag":"disabled","variant":"on"}`
	return []parityCase{
		start("", "", plan).asTypical().withWarning("a warning"),
		start(" of served variant", "", strings.Replace(plan, `"off"`, `"on"`, 1)),
		start(" for missing flag", errNotFound, replaceFlagKey(plan, "none")),
		start(" without steps", errInvalid, `{"name":"new","flag":"checkout"}`),
		acceptedCase("rollout supersede",
			`RolloutService/Start {"supersede":true,"plan":`+strconv.Quote(replaceFlagKey(plan, "rolling"))+`}`,
			"POST /rollouts?supersede=true "+replaceFlagKey(plan, "rolling")),
		enable("", "", strings.Replace(replaceFlagKey(plan, "disabled"), `"off"`, `"on"`, 1)).asTypical(),
		enable(" with off variant", errInvalid, replaceFlagKey(plan, "disabled")),
		enable(" for enabled flag", "", plan),
		rejectedCase("enable on another write", errInvalid, "", "POST "+flagsPath+"/killed/unkill?enable=true"),
		acceptedCase("rollout enable from template", `RolloutService/Start {"enable":true,"fromTemplate":`+disabledFlag+`}`,
			"POST /rollouts/from-template?enable=true "+disabledFlag),
		fromTemplate("template", "", `{"template":"unused","flag":"checkout","variant":"off"}`).asTypical(),
		fromTemplate("template for config", "", `{"template":"unused","flag":"limit","value":"new"}`),
		fromTemplate("template without target", errInvalid, `{"flag":"limit"}`),
		fromTemplate("template with steps", errInvalid, `{"flag":"checkout","steps":[50,100],"hold":"1m"}`),
		fromTemplate("missing template", errNotFound, `{"template":"none","flag":"checkout","variant":"off"}`),
		action("pause", "", "$rollout", "pause", textAsReason).asTypical(),
		action("resume", "", "$pausedRollout", "resume", `{}`).asTypical(),
		action("resume running", errIllegal, "$rollout", "resume", `{}`),
		action("abort", "", "$rollout", "abort", textAsReason).asTypical(),
		action("abort missing", errNotFound, "none", "abort", `{}`),
		acceptedCase("rollout promote fully", `RolloutService/Move {"id":"$rollout","move":"promote-full","reason":"$text"}`,
			`POST /rollouts/$rollout/promote {"full":true,"reason":"$text"}`),
		putTemplate("put", "", "fresh", templatePlan).asTypical().withWarning("a warning"),
		putTemplate("replace", "", "unused", guardTemplatePlan),
		putTemplate("put with unknown field", errInvalid, "fresh", `{"stepz":[]}`),
		typicalCase("template delete", `TemplateService/Delete {"key":"unused",`+textAsComment+`}`,
			"DELETE /templates/unused "+textAsReason),
		rejectedCase("template delete missing", errNotFound, `TemplateService/Delete {"key":"none"}`, "DELETE /templates/none"),
	}
}

func experimentParityCases() []parityCase {
	create := func(name, code, plan string) parityCase {
		return rejectedCase("experiment create"+name, code, `ExperimentService/Put {`+mustNotExist+`,"experiment":`+plan+`}`,
			"POST /experiments "+plan)
	}
	action := func(name, code, key, action, body string) parityCase {
		return actionCase("experiment "+name, code, "ExperimentService/Move", "/experiments", key, action, body)
	}
	putMetric := func(name, code, key, metric string) parityCase {
		return rejectedCase("metric "+name, code, `ExperimentService/PutMetric {"metric":`+withFields(metric, `"key":"`+key+`"`)+`}`,
			"PUT /metrics/"+key+" "+metric)
	}
	fresh, named := strings.Replace(ordersExperimentPlan, "orders", "fresh", 1),
		withFields(ordersExperimentPlan, `"name":"Orders","minDuration":"7d","plannedUsers":1000`)
	return []parityCase{
		create("", "", fresh).asTypical(),
		create(" existing", errExists, ordersExperimentPlan),
		create(" with too fine weights", errInvalid, strings.NewReplacer("80", "79.99995", "20", "20.00005").Replace(fresh)),
		create(" empty", errInvalid, `{}`),
		typicalCase("experiment replace", `ExperimentService/Put {"experiment":`+named+`}`, "PUT /experiments/orders "+named),
		typicalCase("experiment delete", `ExperimentService/Delete {"key":"orders",`+textAsComment+`}`,
			"DELETE /experiments/orders "+textAsReason),
		rejectedCase("experiment delete missing", errNotFound, `ExperimentService/Delete {"key":"none"}`, "DELETE /experiments/none"),
		action("start", "", "orders", "start", `{}`).asTypical(),
		action("pause", "", "live", "pause", textAsReason).asTypical(),
		action("pause draft", errState, "orders", "pause", `{}`),
		action("ship", "", "live", "ship", `{"variant":"off","reason":"$text"}`),
		action("keep", "", "live", "keep", `{}`),
		action("start missing", errNotFound, "none", "start", `{}`),
		putMetric("put", "", "fresh", salesMetricJSON).asTypical(),
		putMetric("replace", "", "unused", withFields(salesMetricJSON, `"grace":"5m","margin":1.5`)),
		putMetric("put with zero grace", "", "fresh", withFields(salesMetricJSON, `"grace":"0s"`)),
		putMetric("put without window", errInvalid, "fresh", `{"kind":"rate","event":"purchase","good":"up"}`),
		typicalCase("metric delete", `ExperimentService/DeleteMetric {"key":"unused",`+textAsComment+`}`,
			"DELETE /metrics/unused "+textAsReason),
		rejectedCase("metric delete missing", errNotFound, `ExperimentService/DeleteMetric {"key":"none"}`, "DELETE /metrics/none"),
	}
}

func routeParityCases() []parityCase {
	create := func(name, code, route string) parityCase {
		return rejectedCase("route create"+name, code, `RouteService/Put {`+mustNotExist+`,"route":`+route+`}`, "POST /routes "+route)
	}
	fresh := strings.Replace(shopRoute, "shop", "fresh", 1)
	return []parityCase{
		create("", "", fresh).asTypical(),
		create(" existing", errExists, shopRoute),
		create(" empty", errInvalid, `{}`),
		typicalCase("route replace", `RouteService/Put {"route":`+shopRoute+`}`, "PUT /routes/shop "+shopRoute),
		typicalCase("route delete", `RouteService/Delete {"key":"shop",`+textAsComment+`}`, "DELETE /routes/shop "+textAsReason),
		rejectedCase("route delete missing", errNotFound, `RouteService/Delete {"key":"none"}`, "DELETE /routes/none"),
		typicalCase("route delete output", `RouteService/Delete {"key":"shop","output":"web-1"}`, "DELETE /routes/shop/outputs/web-1"),
	}
}

// accessParityCases returns the writes of members, triggers and notification targets.
func accessParityCases() []parityCase {
	const targets, service = "/notification-targets", "NotificationService/"
	fire := func(name, payload string) parityCase {
		return acceptedCase("trigger "+name, `TokenService/Fire {"payload":`+strconv.Quote(payload)+`}`, "POST /trigger "+payload).
			withToken("trigger")
	}
	update := func(name, code, key, body string) parityCase {
		return rejectedCase("target "+name, code, service+"Update "+withFields(body, `"key":"`+key+`"`), "PATCH "+targets+"/"+key+" "+body)
	}
	return []parityCase{
		sameBodyCase("member offboard", "", "MemberService/Offboard", "POST /members/offboard", `{"user":"reviewer","reason":"$text"}`),
		sameBodyCase("member offboard missing", errNotFound, "MemberService/Offboard", "POST /members/offboard", `{"user":"none"}`),
		sameBodyCase("member offboard without user", errInvalid, "MemberService/Offboard", "POST /members/offboard", `{}`),
		fire("fire", `{"status":"firing","alerts":[{"status":"firing","fingerprint":"a1","labels":{"alertname":"Errors\nhigh"}}]}`).
			asTypical(),
		fire("fire without payload", ""),
		fire("resolve", `{"status":"resolved","alerts":[{"status":"resolved","fingerprint":"a1"}]}`),
		sameBodyCase("target create", "", service+"Create", "POST "+targets, strings.Replace(chatTarget, "chat", "fresh", 1)).
			withCiphertext(),
		sameBodyCase("target create existing", errExists, service+"Create", "POST "+targets, chatTarget),
		sameBodyCase("target create empty", errInvalid, service+"Create", "POST "+targets, `{}`),
		update("update", "", "chat", `{"settings":{"format":"slack","owners":["Payments"]}}`).asTypical().
			withWarning("no flag or segment has the owner"),
		update("update URL", "", "chat", `{"url":"https://chat.test/b","secret":""}`).withCiphertext(),
		update("update missing", errNotFound, "none", `{"secret":""}`),
		typicalCase("target delete", service+`Delete {"key":"chat",`+textAsComment+`}`, "DELETE "+targets+"/chat "+textAsReason),
		rejectedCase("target delete missing", errNotFound, service+`Delete {"key":"none"}`, "DELETE "+targets+"/none"),
		typicalCase("target test", service+`Test {"key":"chat"}`, "POST "+targets+"/chat/test"),
	}
}
