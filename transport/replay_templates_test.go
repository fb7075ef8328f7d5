package transport_test

// Replay cases for plan templates.

const templatePlan = `{"steps":[{"setWeight":10},{"hold":{}}],"analysis":"none"}`

func templateReplayCases() []replayCase {
	put := restCall("PUT", "/templates/standard", `{"default":true,"plan":`+templatePlan+`}`)
	withTemplate := func(e writeRequest) func(*nodePair) writeRequest {
		return func(w *nodePair) writeRequest {
			w.mustSend(put)
			w.mustSend(restCall("POST", flagsPath, freshFlagJSON()))
			return e
		}
	}
	remove, start :=
		restCall("DELETE", "/templates/standard", ""), restCall("POST", "/rollouts/from-template", `{"flag":"fresh","variant":"on"}`)
	removeCall := connectCall("TemplateService/Delete", `{"environment":"dev","key":"standard"}`)
	const putBody = `{"environment":"dev","key":"standard","plan":"{generate: {fibonacci: true, hold: 1h}, analysis: none}"`
	return []replayCase{
		{pattern: "PUT /api/v1/templates/{key}", write: fixedWrite(put), otherBody: `{"plan":` + templatePlan + `}`},
		{
			pattern: "DELETE /api/v1/templates/{key}", write: withTemplate(remove),
			rejectedWrite: fixedWrite(remove), fixRejection: sendingAll(put),
		},
		{
			pattern: "POST /api/v1/rollouts/from-template", write: withTemplate(start), otherBody: `{"flag":"fresh","variant":"off"}`,
			rejectedWrite: fixedWrite(start), fixRejection: sendingAll(put),
		},
		{
			pattern: "/hoist.v1.TemplateService/Put", write: fixedWrite(connectCall("TemplateService/Put", putBody+`}`)),
			otherBody: putBody + `,"default":true}`,
		},
		{
			pattern: "/hoist.v1.TemplateService/Delete", write: withTemplate(removeCall), otherBody: `{"key":"other"}`,
			rejectedWrite: fixedWrite(removeCall), fixRejection: sendingAll(put),
		},
	}
}
