package transport_test

// guardReplayCases returns the replay cases for guards. The policy starts the guard, because a requested guard would query its metric.
func guardReplayCases() []replayCase {
	running := func(w *nodePair) string {
		w.mustSend(restCall("PUT", "/templates/standard",
			`{"default":true,"plan":{"steps":[{"setWeight":10},{"hold":{}}],"analysis":{"background":{"metrics":[
			{"name":"errors","scope":"global","interval":"1m","failureCondition":"result > 1","web":{"url":"http://metrics.invalid"}}]}}}}`))
		w.mustSend(restCall("PUT", "/config/environments/dev/policy", `{"guard":"1h"}`))
		return w.mustSend(restCall("POST", configsPath, configJSON("c2", "one"))).Header.Get("Hoist-Guard-Id")
	}
	cancelled := func(w *nodePair) string {
		id := running(w)
		w.mustSend(restCall("POST", "/guards/"+id+"/cancel", `{}`))
		return id
	}
	return []replayCase{
		{pattern: "POST /api/v1/guards/{id}/measure", otherBody: `{"reason":"other"}`,
			write: func(w *nodePair) writeRequest { return restCall("POST", "/guards/"+cancelled(w)+"/measure", `{}`) }},
		{pattern: "/hoist.v1.GuardService/Measure", otherBody: `{"id":"1"}`,
			write: func(w *nodePair) writeRequest {
				return connectCall("GuardService/Measure", `{"id":"`+cancelled(w)+`"}`)
			}},
		{pattern: "POST /api/v1/guards/{id}/accept", otherBody: `{"reason":"other"}`,
			write: func(w *nodePair) writeRequest { return restCall("POST", "/guards/"+cancelled(w)+"/accept", `{}`) }},
		{pattern: "/hoist.v1.GuardService/Accept", otherBody: `{"id":"1"}`,
			write: func(w *nodePair) writeRequest { return connectCall("GuardService/Accept", `{"id":"`+cancelled(w)+`"}`) }},
		{pattern: "POST /api/v1/guards/{id}/cancel", otherBody: `{"reason":"other"}`,
			write: func(w *nodePair) writeRequest { return restCall("POST", "/guards/"+running(w)+"/cancel", `{}`) }},
		{pattern: "/hoist.v1.GuardService/Cancel", otherBody: `{"id":"1"}`,
			write: func(w *nodePair) writeRequest { return connectCall("GuardService/Cancel", `{"id":"`+running(w)+`"}`) }},
	}
}
