package schema

import (
	"reflect"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/rolloutrule"
)

// enumerations lists the permitted values of string fields, by "package.Type.Field".
var enumerations = map[string][]any{
	"evaluator.Flag.Kind":       Enum(evaluator.KindFlag, evaluator.KindConfig),
	"evaluator.Flag.Type":       Enum(evaluator.TypeBoolean, evaluator.TypeString, evaluator.TypeNumber, evaluator.TypeObject),
	"evaluator.Clause.Operator": Enum(evaluator.Operators()...),
	"evaluator.Clause.As": Enum(evaluator.AsNumber, evaluator.AsSize, evaluator.AsText,
		evaluator.AsFullVersion, evaluator.AsTaggedVersion, evaluator.AsPaddedVersion),

	"model.Plan.Kind":                Enum(model.PlanKind),
	"model.Plan.Strategy":            Enum(model.StrategyCanary, model.StrategyRings, model.StrategyBlueGreen),
	"model.Plan.OnFailure":           Enum(model.OnRollback, model.OnPause),
	"model.Plan.OnDeadline":          Enum(model.OnNone, model.OnPause, model.OnRollback),
	"model.BlueGreen.PreviewOnAbort": Enum(model.PreviewRemove, model.PreviewKeep),
	"model.Background.Repeat":        Enum(model.RepeatPerWeight, model.RepeatOnce),
	"model.Metric.NoData": Enum(model.NoDataWait, model.NoDataInconclusive,
		model.NoDataFail, model.NoDataPass, model.NoDataEvaluate),
	"model.Metric.Scope": Enum(model.ScopeGlobal),

	"model.OutcomeMetric.Kind": Enum(model.OutcomeRate, model.OutcomeMean, model.OutcomeTally, model.OutcomeQuantile),
	"model.OutcomeMetric.Good": Enum(model.GoodUp, model.GoodDown),
	"model.OutcomeMetric.From": Enum(rolloutrule.FromServers, rolloutrule.FromAny),
}

// durationPattern matches durations such as 90s, 1h30m and 2w.
const durationPattern = `^(0|([0-9]*\.?[0-9]+(ns|us|µs|ms|s|m|h|d|w))+)$`

// customEncoding returns the schema of a type that has its own JSON encoding, and nil for other types.
func customEncoding(t reflect.Type) *Schema {
	switch t {
	case reflect.TypeFor[evaluator.Value](), reflect.TypeFor[jsontext.Value]():
		return Any()
	case reflect.TypeFor[model.Percent]():
		return &Schema{Type: "number", Minimum: "0", Maximum: "100"}
	case reflect.TypeFor[model.Duration]():
		return &Schema{Type: "string", Pattern: durationPattern}
	case reflect.TypeFor[model.Hold]():
		return &Schema{AnyOf: []*Schema{{Type: "string", Pattern: durationPattern}, Object()}}
	}
	return nil
}
