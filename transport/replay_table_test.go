package transport_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/transport/internal/apitest"
)

const (
	flagsPath              = "/config/feature-flags"
	configsPath            = "/config/configs"
	segmentsPath           = "/config/segments"
	editedCheckoutFlagJSON = `{"key":"checkout","type":"boolean","enabled":false,"name":"other","variants":[{"key":"on","value":true},{"key":"off","value":false}],
		"off":"off","default":{"variant":"on"}}`
	rolloutPlanJSON = `{"name":"r","flag":"checkout","target":{"variant":"off"},"analysis":"none","steps":[{"setWeight":10},{"hold":{}}]}`
)

func freshFlagJSON() string { return strings.ReplaceAll(apitest.CheckoutFlagJSON, "checkout", "fresh") }

func configJSON(key, value string) string {
	return fmt.Sprintf(`{"key":%q,"kind":"config","type":"string","value":%q}`, key, value)
}

func segmentJSON(key, user string) string { return fmt.Sprintf(`{"key":%q,"include":[%q]}`, key, user) }

// replayCase describes one route or procedure: a write that succeeds on the seeded state, a different body for it, and a write that is
// rejected, with a step that removes the cause of the rejection.
type replayCase struct {
	pattern       string
	write         func(w *nodePair) writeRequest
	otherBody     string
	rejectedWrite func(w *nodePair) writeRequest
	fixRejection  func(w *nodePair)
	positionOnly  bool // the object has no history, so a replay after a change returns only the position
}

// revertLastWriteBody returns the body of a revert of the last write.
func revertLastWriteBody(w *nodePair) string {
	return fmt.Sprintf(`{"at":"%d"}`, w.devEnvironment().Revision()-1)
}

func fixedWrite(e writeRequest) func(*nodePair) writeRequest {
	return func(*nodePair) writeRequest { return e }
}

func sendingAll(all ...writeRequest) func(*nodePair) {
	return func(w *nodePair) {
		for _, e := range all {
			w.mustSend(e)
		}
	}
}

// promotionAction returns an action on a promotion from dev to staging, after the actions in before.
func promotionAction(action, body string, before ...string) func(*nodePair) writeRequest {
	return func(w *nodePair) writeRequest {
		user := "ann"
		if action == "approve" || action == "reject" {
			user = "bob"
		}
		return requestAs(user, "POST", "/api/v1"+w.createDevToStagingPromotion(before...)+"/"+action, body)
	}
}

// advancePromotions performs the actions on every promotion.
func advancePromotions(actions ...string) func(*nodePair) {
	return func(w *nodePair) {
		for _, c := range w.changeRequests() {
			for _, action := range actions {
				user := "ann"
				if action == "approve" {
					user = "bob"
				}
				w.mustSend(requestAs(user, "POST", "/api/v1/config/promotions/"+c.ID+"/"+action, ""))
			}
		}
	}
}

// scheduleAction returns a write to an existing schedule.
func scheduleAction(method, end string) func(*nodePair) writeRequest {
	return func(w *nodePair) writeRequest {
		made := w.mustSend(restCall("POST", "/config/schedules/one-time", oneTimeScheduleBody("DISABLE")))
		return restCall(method, "/config/schedules/"+apitest.JSONField(w.t, made.Body, "id").(string)+end, "")
	}
}

func oneTimeScheduleBody(action string) string {
	return `{"flagId":"checkout","environment":"dev","name":"x","action":"` + action + `","startTime":"2190-12-24T18:00:00Z"}`
}

func (p *nodePair) revisionOf(path string) string {
	revision, _, _ := strings.Cut(strings.Trim(p.sendToNode(0, "GET", path, "").Header.Get("ETag"), `"`), "-")
	return revision
}

// restoreFirstVersion edits an item and returns the write that restores its first version.
func restoreFirstVersion(path, body, other string, restore func(w *nodePair, revision string) writeRequest) func(*nodePair) writeRequest {
	return func(w *nodePair) writeRequest {
		first := w.revisionOf(path)
		w.mustSend(restCall("PUT", path, other))
		return restore(w, first)
	}
}

func restRollbackWrite(path, other string) func(*nodePair) writeRequest {
	return restoreFirstVersion(path, "", other, func(_ *nodePair, revision string) writeRequest {
		return restCall("POST", path+"/rollback", `{"version":`+revision+`}`)
	})
}

func connectRestoreWrite(service, path, key, other string) func(*nodePair) writeRequest {
	return restoreFirstVersion(path, "", other, func(_ *nodePair, revision string) writeRequest {
		return connectCall(service+"/Restore", `{"environment":"dev","key":"`+key+`","revision":"`+revision+`"}`)
	})
}

// collectionReplayCases returns the cases for the routes that flags, configs and segments share.
func collectionReplayCases(path, key, fresh, strange string, repair writeRequest, body func(key, text string) string) []replayCase {
	at, missing := path+"/"+key, restCall("POST", path+"/"+key+"/rollback", `{"version":1}`)
	return []replayCase{
		{pattern: "POST " + path, write: fixedWrite(restCall("POST", path, body(fresh, "a"))), otherBody: body(fresh, "b"),
			rejectedWrite: fixedWrite(restCall("POST", path, body(key, "a"))), fixRejection: sendingAll(restCall("DELETE", at, ""))},
		{
			pattern: "PUT " + path + "/{key}", write: fixedWrite(restCall("PUT", path+"/"+fresh, body(fresh, "a"))),
			otherBody:     body(fresh, "b"),
			rejectedWrite: fixedWrite(restCall("PUT", at, strange)), fixRejection: sendingAll(repair),
		},
		{pattern: "PUT " + path + "/{key}", write: fixedWrite(restCall("PUT", at, body(key, "a"))), otherBody: body(key, "b")},
		{pattern: "DELETE " + path + "/{key}", write: fixedWrite(restCall("DELETE", at, "")),
			rejectedWrite: fixedWrite(restCall("DELETE", path+"/"+fresh, "")),
			fixRejection:  sendingAll(restCall("POST", path, body(fresh, "a")))},
		{pattern: "POST " + path + "/{key}/rollback", write: restRollbackWrite(at, body(key, "b")), otherBody: `{"version":999}`,
			rejectedWrite: fixedWrite(missing), fixRejection: nil},
	}
}

func replayCases() []replayCase {
	flagText := func(key, text string) string {
		return strings.Replace(strings.ReplaceAll(apitest.CheckoutFlagJSON, "checkout", key), `"tags"`, `"name":"`+text+`","tags"`, 1)
	}
	rows := slices.Concat(
		collectionReplayCases(flagsPath, "spare", "fresh",
			strings.Replace(flagText("spare", "a"), `"tags"`, `"prerequisites":[{"flag":"fresh","variants":["on"]}],"tags"`, 1),
			restCall("POST", flagsPath, freshFlagJSON()), flagText),
		collectionReplayCases(configsPath, "c1", "c2", `{"key":"c1","kind":"config","type":"number","value":1}`,
			restCall("DELETE", configsPath+"/c1", ""), configJSON),
		collectionReplayCases(segmentsPath,
			"staff", "crew", `{"key":"staff","rules":[{"id":"r","if":[{"operator":"segment","values":["crew"]}]}]}`,
			restCall("POST", segmentsPath, segmentJSON("crew", "u")), segmentJSON),
	)
	flag := func(end, body, other string) replayCase {
		return replayCase{
			pattern: "POST " + flagsPath + "/{key}/" + end,
			write:   fixedWrite(restCall("POST", flagsPath+"/checkout/"+end, body)), otherBody: other,
			rejectedWrite: fixedWrite(restCall("POST", flagsPath+"/fresh/"+end, body)),
			fixRejection:  sendingAll(restCall("POST", flagsPath, freshFlagJSON())),
		}
	}
	rows = append(rows, flag("toggle", "", `{"enabled":false}`), flag("toggle", `{"enabled":false}`, ""),
		flag("kill", `{"reason":"r"}`, `{"reason":"s"}`),
		flag("unkill", "", `{"reason":"s"}`))
	rows = append(rows,
		replayCase{
			pattern: "POST " + configsPath + "/import",
			write: fixedWrite(restCall("POST", configsPath+"/import",
				`{"items":[`+configJSON("c1", "new")+`,`+configJSON("c2", "new")+`]}`)),
			otherBody: `{"items":[]}`, rejectedWrite: fixedWrite(
				restCall("POST", configsPath+"/import?environment=qa", `{"items":[`+configJSON("c1", "new")+`]}`)),
			fixRejection: sendingAll(restCall("POST", "/config/environments", `{"key":"qa"}`)),
		},
		replayCase{
			pattern:   "POST " + configsPath + "/import",
			write:     fixedWrite(restCall("POST", configsPath+"/import", `{"items":[`+configJSON("c1", "one")+`]}`)),
			otherBody: `{"items":[]}`,
		},
		replayCase{
			pattern: "POST /config/environments", write: fixedWrite(restCall("POST", "/config/environments", `{"key":"qa"}`)),
			otherBody: `{"key":"qa2"}`, positionOnly: true,
		},
		replayCase{
			pattern:   "PUT /config/environments",
			write:     fixedWrite(restCall("PUT", "/config/environments", `{"environments":["staging","dev","production"]}`)),
			otherBody: `{"environments":["production","staging","dev"]}`, positionOnly: true,
			rejectedWrite: fixedWrite(restCall("PUT", "/config/environments", `{"environments":["staging","dev","production","qa"]}`)),
			fixRejection:  sendingAll(restCall("POST", "/config/environments", `{"key":"qa"}`)),
		},
		replayCase{
			pattern: "DELETE /config/environments/{key}", positionOnly: true,
			rejectedWrite: fixedWrite(restCall("DELETE", "/config/environments/qa", "")),
			write: func(w *nodePair) writeRequest {
				w.mustSend(restCall("POST", "/config/environments", `{"key":"qa"}`))
				return restCall("DELETE", "/config/environments/qa", "")
			}, fixRejection: sendingAll(restCall("POST", "/config/environments", `{"key":"qa"}`)),
		},
		replayCase{
			pattern: "POST /config/tenants", write: fixedWrite(restCall("POST", "/config/tenants", `{"key":"acme"}`)),
			otherBody: `{"key":"globex"}`, positionOnly: true,
		},
		replayCase{pattern: "DELETE /config/tenants/{key}", positionOnly: true, write: func(w *nodePair) writeRequest {
			w.mustSend(restCall("POST", "/config/tenants", `{"key":"acme"}`))
			return restCall("DELETE", "/config/tenants/acme", "")
		}},
		replayCase{pattern: "POST /config/history/revert", write: func(w *nodePair) writeRequest {
			return restCall("POST", "/config/history/revert", revertLastWriteBody(w))
		}, otherBody: `{"at":"1"}`},
		replayCase{
			pattern: "PUT /config/environments/{key}/policy",
			write:   fixedWrite(restCall("PUT", "/config/environments/dev/policy", `{"maxStep":10000}`)), otherBody: `{"maxStep":20000}`,
			positionOnly: true, rejectedWrite: fixedWrite(restCall("PUT", "/config/environments/qa/policy", `{"maxStep":10000}`)),
			fixRejection: sendingAll(restCall("POST", "/config/environments", `{"key":"qa"}`)),
		},
	)
	schedule := func(kind, body string) replayCase {
		return replayCase{
			pattern: "POST /config/schedules/" + kind, write: fixedWrite(restCall("POST", "/config/schedules/"+kind, body)),
			otherBody:     strings.Replace(body, "DISABLE", "ENABLE", 1),
			rejectedWrite: fixedWrite(restCall("POST", "/config/schedules/"+kind, strings.Replace(body, "checkout", "fresh", 1))),
			fixRejection:  sendingAll(restCall("POST", flagsPath, freshFlagJSON())),
		}
	}
	rows = append(rows, schedule("one-time", oneTimeScheduleBody("DISABLE")),
		schedule("window",
			strings.Replace(oneTimeScheduleBody("DISABLE"), `"startTime"`, `"endTime":"2190-12-25T18:00:00Z","startTime"`, 1)),
		schedule("recurring", strings.Replace(oneTimeScheduleBody("DISABLE"), `"startTime":"2190-12-24T18:00:00Z"`,
			`"cron":"0 8 * * *","timezone":"Europe/Berlin"`, 1)))
	for _, end := range []string{"pause", "resume"} {
		rows = append(rows, replayCase{
			pattern: "POST /config/schedules/{id}/" + end, write: scheduleAction("POST", "/"+end), otherBody: `{"reason":"s"}`,
			rejectedWrite: fixedWrite(restCall("POST", "/config/schedules/none/"+end, "")),
		})
	}
	rows = append(rows, replayCase{
		pattern: "DELETE /config/schedules/{id}", write: scheduleAction("DELETE", ""),
		rejectedWrite: fixedWrite(restCall("DELETE", "/config/schedules/none", "")),
	})

	full := apitest.PromotionBody("dev", "staging", "FULL", "")
	for _, slash := range []string{"", "/"} {
		rows = append(rows, replayCase{
			pattern:       "POST /config/promotions" + strings.Replace(slash, "/", "/{$}", 1),
			write:         fixedWrite(restCall("POST", "/config/promotions"+slash, full)),
			otherBody:     apitest.PromotionBody("dev", "staging", "FULL", `,"notes":"n"`),
			rejectedWrite: fixedWrite(restCall("POST", "/config/promotions"+slash, apitest.PromotionBody("dev", "qa", "FULL", ""))),
			fixRejection:  sendingAll(restCall("POST", "/config/environments", `{"key":"qa"}`)),
		})
	}
	promotion := func(action, body, other string, before ...string) replayCase {
		return replayCase{
			pattern: "POST /config/promotions/{id}/" + action, write: promotionAction(action, body, before...), otherBody: other,
			rejectedWrite: promotionAction(action, body), fixRejection: advancePromotions(before...),
		}
	}
	rows = append(rows, replayCase{
		pattern: "DELETE /config/promotions/{id}", write: func(w *nodePair) writeRequest {
			return restCall("DELETE", w.createDevToStagingPromotion("validate"), "")
		},
		rejectedWrite: func(w *nodePair) writeRequest {
			return restCall("DELETE", w.createDevToStagingPromotion("validate", "approve", "execute"), "")
		},
	},
		replayCase{pattern: "POST /config/promotions/{id}/validate", write: promotionAction("validate", ""), otherBody: `{}`,
			rejectedWrite: promotionAction("validate", "", "validate", "approve", "execute")},
		promotion("approve", `{"comment":"good"}`, `{"comment":"fine"}`, "validate"),
		promotion("reject", `{"comment":"bad"}`, "", "validate"),
		promotion("execute", "", `{"diffHash":"x"}`, "validate", "approve"),
		promotion("schedule", futureScheduleBody, `{"scheduledAt":"2191-12-24T18:00:00Z"}`, "validate", "approve"),
		promotion("rollback", "", `{"force":true}`, "validate", "approve", "execute"))

	toggled := func(w *nodePair) string {
		return "/config/approvals/" + apitest.JSONField(w.t,
			w.mustSend(restCall("POST", "/config/approvals/flags/checkout/toggle", `{"justification":"j"}`)).Body, "id").(string)
	}
	rows = append(rows,
		replayCase{
			pattern:   "POST /config/approvals/flags/{key}/toggle",
			write:     fixedWrite(restCall("POST", "/config/approvals/flags/checkout/toggle", `{"justification":"j"}`)),
			otherBody: `{"justification":"k"}`, rejectedWrite: fixedWrite(restCall("POST", "/config/approvals/flags/fresh/toggle",
				`{"justification":"j"}`)), fixRejection: sendingAll(restCall("POST", flagsPath, freshFlagJSON())),
		},
		replayCase{pattern: "POST /config/approvals/{id}/{move}", write: func(w *nodePair) writeRequest {
			return requestAs("bob", "POST", "/api/v1"+toggled(w)+"/approve", `{"comment":"good"}`)
		},
			otherBody: `{"comment":"fine"}`, rejectedWrite: func(w *nodePair) writeRequest {
				return restCall("POST", toggled(w)+"/approve", "")
			}},
		replayCase{
			pattern:       "POST /config/approvals/{id}/{move}",
			write:         fixedWrite(restCall("POST", "/config/approvals/config/c1", `{"proposedValue":"two","justification":"j"}`)),
			otherBody:     `{"proposedValue":"three","justification":"j"}`,
			rejectedWrite: fixedWrite(restCall("POST", "/config/approvals/config/c2", `{"proposedValue":"two","justification":"j"}`)),
			fixRejection:  sendingAll(restCall("POST", configsPath, configJSON("c2", "one"))),
		},
		replayCase{
			pattern:       "POST /config/approvals/{id}/{move}",
			rejectedWrite: fixedWrite(restCall("POST", "/config/approvals/config/c1", `{"proposedValue":2,"justification":"j"}`)),
			fixRejection: sendingAll(restCall("DELETE", configsPath+"/c1", ""),
				restCall("POST", configsPath, `{"key":"c1","kind":"config","type":"number","value":1}`)),
		},
	)

	running := func(w *nodePair) string {
		return apitest.JSONField(w.t, w.mustSend(restCall("POST", "/rollouts", rolloutPlanJSON)).Body, "rollout", "id").(string)
	}
	rows = append(rows,
		replayCase{
			pattern: "POST /rollouts", write: fixedWrite(restCall("POST", "/rollouts", rolloutPlanJSON)),
			otherBody:     strings.Replace(rolloutPlanJSON, "10", "20", 1),
			rejectedWrite: fixedWrite(restCall("POST", "/rollouts", strings.Replace(rolloutPlanJSON, "checkout", "fresh", 1))),
			fixRejection:  sendingAll(restCall("POST", flagsPath, freshFlagJSON())),
		},
		replayCase{pattern: "POST /rollouts/{id}/{move}", write: func(w *nodePair) writeRequest {
			return restCall("POST", "/rollouts/"+running(w)+"/pause", `{"reason":"r"}`)
		}, otherBody: `{"reason":"s"}`,
			rejectedWrite: func(w *nodePair) writeRequest { return restCall("POST", "/rollouts/"+running(w)+"/resume", "") },
			fixRejection: func(w *nodePair) {
				w.mustSend(restCall("POST", "/rollouts/"+w.devEnvironment().LiveRollouts()[0].ID+"/pause", ""))
			}},
	)
	for i := range rows {
		method, path, _ := strings.Cut(rows[i].pattern, " ")
		rows[i].pattern = method + " /api/v1" + path
	}
	return slices.Concat(rows, procedureReplayCases(), experimentReplayCases(), templateReplayCases(),
		notificationReplayCases(), guardReplayCases(), memberReplayCases(), routeReplayCases())
}

func procedureReplayCases() []replayCase {
	putFlag := func(name string) string {
		return `{"environment":"dev","flag":{"key":"checkout","type":"boolean","enabled":true,"name":"` + name +
			`","variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}}}`
	}
	of := func(key, more string) string { return `{"environment":"dev","key":"` + key + `"` + more + `}` }
	flag := func(name, more, other string) replayCase {
		return replayCase{
			pattern: "FlagService/" + name, write: fixedWrite(connectCall("FlagService/"+name, of("checkout", more))), otherBody: other,
			rejectedWrite: fixedWrite(connectCall("FlagService/"+name, of("fresh", more))),
			fixRejection:  sendingAll(restCall("POST", flagsPath, freshFlagJSON())),
		}
	}
	addTag := func(key, tag string) string {
		return `{"environment":"dev","keys":["` + key + `"],"add":["` + tag + `"]}`
	}
	b64 := func(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }
	manifest := func(more string) string {
		return `{"environment":"dev","manifest":{"flags":["` + b64(editedCheckoutFlagJSON) +
			`"],"segments":["` + b64(segmentJSON("crew", "u")) + `"]}` + more + `}`
	}
	seed := b64(strings.Repeat("s", 32))
	token := func(name string) string {
		return `{"kind":"adm","name":"` + name + `","owner":"ann","role":"viewer","seed":"` + seed + `"}`
	}
	once := func(flag string) string {
		return `{"schedule":{"environment":"dev","flag":"` + flag + `","name":"x","action":"DISABLE","start":"2190-12-24T18:00:00Z"}}`
	}
	onSchedule := func(name string) replayCase {
		return replayCase{pattern: "ScheduleService/" + name, write: func(w *nodePair) writeRequest {
			made := w.mustSend(restCall("POST", "/config/schedules/one-time", oneTimeScheduleBody("DISABLE")))
			return connectCall("ScheduleService/"+name, `{"environment":"dev","id":"`+apitest.JSONField(w.t, made.Body, "id").(string)+`"}`)
		}, otherBody: `{"environment":"dev","id":"none"}`,
			rejectedWrite: fixedWrite(connectCall("ScheduleService/"+name, `{"environment":"dev","id":"none"}`))}
	}
	promotionMove := func(w *nodePair, comment string, before ...string) writeRequest {
		id := strings.TrimPrefix(w.createDevToStagingPromotion(before...), "/config/promotions/")
		return requestAs("bob", "POST", "/hoist.v1.PromotionService/Move", `{"id":"`+id+`","move":"approve","comment":"`+comment+`"}`)
	}
	held := func(w *nodePair) string {
		return apitest.JSONField(w.t, w.mustSend(restCall("POST", "/config/approvals/flags/checkout/toggle", `{"justification":"j"}`)).Body,
			"id").(string)
	}
	running := func(w *nodePair) string {
		return apitest.JSONField(w.t, w.mustSend(restCall("POST", "/rollouts", rolloutPlanJSON)).Body, "rollout", "id").(string)
	}
	plan, _ := json.Marshal(rolloutPlanJSON)
	strange, _ := json.Marshal(strings.Replace(rolloutPlanJSON, "checkout", "fresh", 1))
	budget, _ := json.Marshal(`{"objective":0.99,"address":"http://p:9090","bad":"b[{{window}}]","total":"t[{{window}}]"}`)
	qa := sendingAll(restCall("POST", "/config/environments", `{"key":"qa"}`))
	rows := []replayCase{
		{pattern: "FlagService/Put", write: fixedWrite(connectCall("FlagService/Put", putFlag("a"))), otherBody: putFlag("b"),
			rejectedWrite: fixedWrite(connectCall("FlagService/Put", strings.Replace(putFlag("a"), `"dev"`, `"qa"`, 1))), fixRejection: qa},
		flag("SetEnabled", `,"enabled":false`, of("checkout", `,"enabled":true`)),
		flag("SetArchived", `,"archived":true`, of("checkout", "")),
		flag("Kill", `,"reason":"r"`, of("checkout", `,"reason":"s"`)), flag("Unkill", "", of("spare", "")),
		flag("Delete", "", of("spare", "")),
		{
			pattern: "FlagService/SetOwner", write: fixedWrite(connectCall("FlagService/SetOwner", `{"keys":["checkout"],"owner":"a"}`)),
			otherBody:     `{"keys":["checkout"],"owner":"b"}`,
			rejectedWrite: fixedWrite(connectCall("FlagService/SetOwner", `{"keys":["fresh"],"owner":"a"}`)),
			fixRejection:  sendingAll(restCall("POST", flagsPath, freshFlagJSON())),
		},
		{
			pattern: "FlagService/EditTags", write: fixedWrite(connectCall("FlagService/EditTags", addTag("checkout", "a"))),
			otherBody:     addTag("checkout", "b"),
			rejectedWrite: fixedWrite(connectCall("FlagService/EditTags", addTag("fresh", "a"))),
			fixRejection:  sendingAll(restCall("POST", flagsPath, freshFlagJSON())),
		},
		{
			pattern:       "FlagService/Restore",
			write:         connectRestoreWrite("FlagService", flagsPath+"/checkout", "checkout", editedCheckoutFlagJSON),
			otherBody:     of("checkout", `,"revision":"1"`),
			rejectedWrite: fixedWrite(connectCall("FlagService/Restore", of("fresh", `,"revision":"1"`))),
		},
		{
			pattern:       "SegmentService/Put",
			write:         fixedWrite(connectCall("SegmentService/Put", `{"environment":"dev","segment":{"key":"staff","include":["a"]}}`)),
			otherBody:     `{"environment":"dev","segment":{"key":"staff","include":["b"]}}`,
			rejectedWrite: fixedWrite(connectCall("SegmentService/Put", `{"environment":"qa","segment":{"key":"staff","include":["a"]}}`)),
			fixRejection:  qa,
		},
		{
			pattern:       "SegmentService/EditMembers",
			write:         fixedWrite(connectCall("SegmentService/EditMembers", of("staff", `,"add":["zoe"]`))),
			otherBody:     of("staff", `,"remove":["zoe"]`),
			rejectedWrite: fixedWrite(connectCall("SegmentService/EditMembers", of("crew", `,"add":["zoe"]`))),
			fixRejection:  sendingAll(restCall("POST", segmentsPath, segmentJSON("crew", "u"))),
		},
		{
			pattern: "SegmentService/Delete", write: fixedWrite(connectCall("SegmentService/Delete", of("staff", ""))),
			otherBody:     of("crew", ""),
			rejectedWrite: fixedWrite(connectCall("SegmentService/Delete", of("crew", ""))),
			fixRejection:  sendingAll(restCall("POST", segmentsPath, segmentJSON("crew", "u"))),
		},
		{
			pattern:       "SegmentService/Restore",
			write:         connectRestoreWrite("SegmentService", segmentsPath+"/staff", "staff", segmentJSON("staff", "x")),
			otherBody:     of("staff", `,"revision":"1"`),
			rejectedWrite: fixedWrite(connectCall("SegmentService/Restore", of("crew", `,"revision":"1"`))),
		},
		{
			pattern: "TenantService/Create", write: fixedWrite(connectCall("TenantService/Create", `{"key":"acme"}`)),
			otherBody: `{"key":"acme","name":"n"}`, positionOnly: true,
		},
		{pattern: "TenantService/Delete", otherBody: `{"key":"globex"}`, positionOnly: true, write: func(w *nodePair) writeRequest {
			w.mustSend(connectCall("TenantService/Create", `{"key":"acme"}`))
			return connectCall("TenantService/Delete", `{"key":"acme"}`)
		}},
		{
			pattern: "EnvironmentService/Create", write: fixedWrite(connectCall("EnvironmentService/Create", `{"key":"qa"}`)),
			otherBody: `{"key":"qa","name":"n"}`, positionOnly: true,
		},
		{
			pattern: "EnvironmentService/Delete", write: func(w *nodePair) writeRequest {
				qa(w)
				return connectCall("EnvironmentService/Delete", `{"key":"qa"}`)
			}, otherBody: `{"key":"staging"}`,
			positionOnly: true, rejectedWrite: fixedWrite(connectCall("EnvironmentService/Delete", `{"key":"qa"}`)), fixRejection: qa,
		},
		{
			pattern: "EnvironmentService/SetPolicy",
			write: fixedWrite(connectCall("EnvironmentService/SetPolicy",
				`{"environment":"dev","policy":{"maxStep":10},"fields":["maxStep"]}`)),
			otherBody: `{"environment":"dev","policy":{"maxStep":20},"fields":["maxStep"]}`, positionOnly: true,
			rejectedWrite: fixedWrite(connectCall("EnvironmentService/SetPolicy",
				`{"environment":"qa","policy":{"maxStep":10},"fields":["maxStep"]}`)), fixRejection: qa,
		},
		{
			pattern:   "EnvironmentService/Order",
			write:     fixedWrite(connectCall("EnvironmentService/Order", `{"environments":["staging","dev","production"]}`)),
			otherBody: `{"environments":["production","dev","staging"]}`, positionOnly: true,
			rejectedWrite: fixedWrite(connectCall("EnvironmentService/Order", `{"environments":["staging","dev","production","qa"]}`)),
			fixRejection:  qa,
		},
		{pattern: "ChangeService/Move", write: func(w *nodePair) writeRequest {
			return requestAs("bob", "POST", "/hoist.v1.ChangeService/Move", `{"id":"`+held(w)+`","move":"approve","comment":"good"}`)
		}, otherBody: `{"id":"x","move":"approve"}`, rejectedWrite: func(w *nodePair) writeRequest {
			return connectCall("ChangeService/Move", `{"id":"018f0000-0000-7000-8000-000000000000","move":"approve"}`)
		}},
		{
			pattern: "PromotionService/Create",
			write: fixedWrite(connectCall("PromotionService/Create",
				`{"sourceEnvironment":"dev","targetEnvironment":"staging","promotionType":"FULL"}`)),
			otherBody: `{"sourceEnvironment":"dev","targetEnvironment":"staging","promotionType":"FULL","notes":"n"}`,
			rejectedWrite: fixedWrite(connectCall("PromotionService/Create",
				`{"sourceEnvironment":"dev","targetEnvironment":"qa","promotionType":"FULL"}`)), fixRejection: qa,
		},
		{
			pattern: "PromotionService/Create",
			write: fixedWrite(connectCall("PromotionService/Create",
				`{"sourceEnvironment":"dev","targetEnvironment":"staging","promotionType":"FULL","validate":true}`)),
			otherBody: `{"sourceEnvironment":"dev","targetEnvironment":"staging","promotionType":"FULL"}`,
		},
		{
			pattern: "PromotionService/Move", write: func(w *nodePair) writeRequest { return promotionMove(w, "good", "validate") },
			otherBody:     `{"id":"x","move":"approve"}`,
			rejectedWrite: func(w *nodePair) writeRequest { return promotionMove(w, "good") }, fixRejection: advancePromotions("validate"),
		},
		{
			pattern: "ManifestService/Apply", write: fixedWrite(connectCall("ManifestService/Apply", manifest(""))),
			otherBody:     manifest(`,"prune":true`),
			rejectedWrite: fixedWrite(connectCall("ManifestService/Apply", strings.Replace(manifest(""), `"dev"`, `"qa"`, 1))),
			fixRejection:  qa,
		},
		{pattern: "ManifestService/Apply", write: func(w *nodePair) writeRequest {
			w.mustSend(connectCall("ManifestService/Apply", manifest("")))
			return connectCall("ManifestService/Apply", manifest(""))
		},
			otherBody: manifest(`,"prune":true`)},
		{
			pattern: "HistoryService/Revert", write: func(w *nodePair) writeRequest {
				return connectCall("HistoryService/Revert", revertLastWriteBody(w))
			}, otherBody: `{"at":"1"}`,
		},
		{
			pattern: "ScheduleService/Create", write: fixedWrite(connectCall("ScheduleService/Create", once("checkout"))),
			otherBody:     once("spare"),
			rejectedWrite: fixedWrite(connectCall("ScheduleService/Create", once("fresh"))),
			fixRejection:  sendingAll(restCall("POST", flagsPath, freshFlagJSON())),
		},
		onSchedule("Pause"), onSchedule("Resume"), onSchedule("Delete"),
		{
			pattern:       "RolloutService/Start",
			write:         fixedWrite(connectCall("RolloutService/Start", `{"environment":"dev","plan":`+string(plan)+`}`)),
			otherBody:     `{"plan":` + string(plan) + `,"supersede":true}`,
			rejectedWrite: fixedWrite(connectCall("RolloutService/Start", `{"environment":"dev","plan":`+string(strange)+`}`)),
			fixRejection:  sendingAll(restCall("POST", flagsPath, freshFlagJSON())),
		},
		{pattern: "RolloutService/Move", write: func(w *nodePair) writeRequest {
			return connectCall("RolloutService/Move", `{"environment":"dev","id":"`+running(w)+`","move":"pause"}`)
		}, otherBody: `{"id":"x","move":"pause"}`,
			rejectedWrite: fixedWrite(connectCall("RolloutService/Move", `{"environment":"dev","id":"none","move":"pause"}`))},
		{pattern: "RolloutService/KillAll", write: func(w *nodePair) writeRequest {
			running(w)
			return connectCall("RolloutService/KillAll", `{"environment":"dev","reason":"r"}`)
		}, otherBody: `{"reason":"s"}`,
			rejectedWrite: fixedWrite(connectCall("RolloutService/KillAll", `{"environment":"qa","reason":"r"}`)), fixRejection: qa},
		{
			pattern: "RolloutService/Freeze", write: fixedWrite(connectCall("RolloutService/Freeze", `{"environment":"dev","reason":"r"}`)),
			otherBody: `{"reason":"s"}`, positionOnly: true,
			rejectedWrite: fixedWrite(connectCall("RolloutService/Freeze", `{"environment":"qa","reason":"r"}`)), fixRejection: qa,
		},
		{
			pattern: "RolloutService/Unfreeze", write: fixedWrite(connectCall("RolloutService/Unfreeze", `{"environment":"dev"}`)),
			otherBody: `{"of":"tenant"}`, positionOnly: true,
			rejectedWrite: fixedWrite(connectCall("RolloutService/Unfreeze", `{"environment":"qa"}`)), fixRejection: qa,
		},
		{
			pattern:   "RolloutService/SetBudget",
			write:     fixedWrite(connectCall("RolloutService/SetBudget", `{"environment":"dev","budget":`+string(budget)+`}`)),
			otherBody: `{}`, positionOnly: true,
			rejectedWrite: fixedWrite(connectCall("RolloutService/SetBudget", `{"environment":"qa","budget":`+string(budget)+`}`)),
			fixRejection:  qa,
		},
		{pattern: "TokenService/Fire"},                                      // requires a trigger token; see trigger_test.go
		{pattern: "SessionService/Open"}, {pattern: "SessionService/Close"}, // these require tokens; see session_test.go
		{
			pattern: "TokenService/Bootstrap", write: fixedWrite(connectCall("TokenService/Bootstrap", `{"owner":"o","seed":"`+seed+`"}`)),
			otherBody: `{"owner":"p","seed":"` + seed + `"}`,
			rejectedWrite: func(w *nodePair) writeRequest {
				w.mustSend(connectCall("TokenService/Bootstrap", `{}`))
				return connectCall("TokenService/Bootstrap", `{"owner":"o"}`)
			},
		},
		{pattern: "TokenService/Create", write: fixedWrite(connectCall("TokenService/Create", token("t"))), otherBody: token("u")},
		{pattern: "TokenService/Revoke", write: func(w *nodePair) writeRequest {
			return connectCall("TokenService/Revoke", `{"id":"`+apitest.JSONField(w.t,
				w.mustSend(connectCall("TokenService/Create", token("t"))).Body, "token", "id").(string)+`","reason":"r"}`)
		}, otherBody: `{"id":"x"}`, rejectedWrite: fixedWrite(connectCall("TokenService/Revoke", `{"id":"abcdefabcdef"}`))},
	}
	for i := range rows {
		rows[i].pattern = "/hoist.v1." + rows[i].pattern
	}
	return append(rows, replayCase{pattern: "POST /api/v1/trigger"}) // like TokenService/Fire
}
