package transport_test

import (
	"strings"
)

// Replay cases for experiments, metrics and splits.

const (
	salesMetricJSON      = `{"kind":"rate","event":"purchase","good":"up","window":"24h"}`
	ordersExperimentPlan = `{"key":"orders","flag":"checkout","metric":"sales","arms":[{"variant":"on","weight":80},{"variant":"off","weight":20}]}`
)

// afterCreatingMetric creates the metric before the operation. afterCreatingExperiment also creates the experiment.
func afterCreatingMetric(e writeRequest) func(*nodePair) writeRequest {
	return func(w *nodePair) writeRequest {
		w.mustSend(restCall("PUT", "/metrics/sales", salesMetricJSON))
		return e
	}
}

func afterCreatingExperiment(e writeRequest) func(*nodePair) writeRequest {
	return func(w *nodePair) writeRequest {
		afterCreatingMetric(e)(w)
		w.mustSend(restCall("POST", "/experiments", ordersExperimentPlan))
		return e
	}
}

// experimentReplayCases returns the cases for experiments. They have no history, so a replay after a change returns only the position.
func experimentReplayCases() []replayCase {
	named := strings.Replace(ordersExperimentPlan, `"flag"`, `"name":"n","flag"`, 1)
	metric := sendingAll(restCall("PUT", "/metrics/sales", salesMetricJSON))
	call := func(name, body string) writeRequest {
		return connectCall("ExperimentService/"+name, `{"environment":"dev",`+body+`}`)
	}
	return []replayCase{
		{
			pattern: "POST /api/v1/experiments", write: afterCreatingMetric(restCall("POST", "/experiments", ordersExperimentPlan)),
			otherBody: named, positionOnly: true,
			rejectedWrite: fixedWrite(restCall("POST", "/experiments", ordersExperimentPlan)), fixRejection: metric,
		},
		{
			pattern: "PUT /api/v1/experiments/{key}", write: afterCreatingExperiment(restCall("PUT", "/experiments/orders", named)),
			otherBody: ordersExperimentPlan, positionOnly: true,
		},
		{
			pattern: "DELETE /api/v1/experiments/{key}", write: afterCreatingExperiment(restCall("DELETE", "/experiments/orders", "")),
			positionOnly:  true,
			rejectedWrite: fixedWrite(restCall("DELETE", "/experiments/orders", "")),
		},
		{
			pattern:   "POST /api/v1/experiments/{key}/{move}",
			write:     afterCreatingExperiment(restCall("POST", "/experiments/orders/start", "")),
			otherBody: `{"reason":"r"}`, positionOnly: true,
			rejectedWrite: afterCreatingExperiment(restCall("POST", "/experiments/orders/pause", "")),
			fixRejection:  sendingAll(restCall("POST", "/experiments/orders/start", "")),
		},
		{
			pattern: "PUT /api/v1/metrics/{key}", write: fixedWrite(restCall("PUT", "/metrics/sales", salesMetricJSON)),
			otherBody: strings.Replace(salesMetricJSON, "24h", "1h", 1), positionOnly: true,
		},
		{pattern: "DELETE /api/v1/metrics/{key}", write: afterCreatingMetric(restCall("DELETE", "/metrics/sales", "")), positionOnly: true,
			rejectedWrite: fixedWrite(restCall("DELETE", "/metrics/sales", "")), fixRejection: metric},
		{
			pattern: "PUT /api/v1/splits/{flag}", write: fixedWrite(restCall("PUT", "/splits/checkout", `{"weights":{"on":40,"off":60}}`)),
			otherBody: `{"weights":{"on":50,"off":50}}`, positionOnly: true,
			rejectedWrite: fixedWrite(restCall("PUT", "/splits/fresh", `{"weights":{"on":40,"off":60}}`)),
			fixRejection:  sendingAll(restCall("POST", flagsPath, freshFlagJSON())),
		},

		{
			pattern: "/hoist.v1.ExperimentService/Put", write: afterCreatingMetric(call("Put", `"experiment":`+ordersExperimentPlan)),
			otherBody: `{"environment":"dev","experiment":` + named + `}`, positionOnly: true,
			rejectedWrite: fixedWrite(call("Put", `"experiment":`+ordersExperimentPlan)), fixRejection: metric,
		},
		{
			pattern: "/hoist.v1.ExperimentService/Delete", write: afterCreatingExperiment(call("Delete", `"key":"orders"`)),
			otherBody: `{"key":"others"}`, positionOnly: true,
		},
		{
			pattern: "/hoist.v1.ExperimentService/Move", write: afterCreatingExperiment(call("Move", `"key":"orders","move":"start"`)),
			otherBody: `{"key":"orders","move":"pause"}`, positionOnly: true,
			rejectedWrite: afterCreatingExperiment(call("Move", `"key":"orders","move":"pause"`)),
			fixRejection:  sendingAll(restCall("POST", "/experiments/orders/start", "")),
		},
		{
			pattern:   "/hoist.v1.ExperimentService/PutMetric",
			write:     fixedWrite(call("PutMetric", `"metric":{"key":"sales",`+salesMetricJSON[1:])),
			otherBody: `{"environment":"dev","metric":{"key":"others",` + salesMetricJSON[1:] + `}`, positionOnly: true,
		},
		{
			pattern: "/hoist.v1.ExperimentService/DeleteMetric", write: afterCreatingMetric(call("DeleteMetric", `"key":"sales"`)),
			otherBody: `{"key":"others"}`, positionOnly: true,
		},
	}
}
