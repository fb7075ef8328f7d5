package conformance

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"

	"github.com/cucumber/godog"
	"github.com/open-feature/go-sdk/openfeature"
)

// scenarioState is the state of one scenario.
type scenarioState struct {
	client       *openfeature.Client
	flagType     string // Boolean, String, Integer, Float, Object
	key          string
	defaultValue any
	attributes   map[string]any
	got          evaluationDetails
}

// evaluationDetails are the evaluation details of any type.
type evaluationDetails struct {
	value    any
	variant  string
	reason   string
	code     string
	flagKey  string
	metadata openfeature.FlagMetadata
}

// registerCommonSteps registers the steps that both suites use.
func (ss *scenarioState) registerCommonSteps(s *godog.ScenarioContext) {
	s.Step(`^a stable provider$`, func() error { return nil }) // the provider is set before the suite starts
}

// evaluate calls the OpenFeature client's method for the flag's type.
func (ss *scenarioState) evaluate(ctx context.Context) error {
	about := openfeature.NewTargetlessEvaluationContext(ss.attributes)
	var err error // the scenarios check the error in the details
	var d openfeature.EvaluationDetails
	switch fallback := ss.defaultValue.(type) {
	case bool:
		var r openfeature.BooleanEvaluationDetails
		r, err = ss.client.BooleanValueDetails(ctx, ss.key, fallback, about)
		ss.got.value, d = r.Value, r.EvaluationDetails
	case string:
		var r openfeature.StringEvaluationDetails
		r, err = ss.client.StringValueDetails(ctx, ss.key, fallback, about)
		ss.got.value, d = r.Value, r.EvaluationDetails
	case int64:
		var r openfeature.IntEvaluationDetails
		r, err = ss.client.IntValueDetails(ctx, ss.key, fallback, about)
		ss.got.value, d = r.Value, r.EvaluationDetails
	case float64:
		var r openfeature.FloatEvaluationDetails
		r, err = ss.client.FloatValueDetails(ctx, ss.key, fallback, about)
		ss.got.value, d = r.Value, r.EvaluationDetails
	default:
		var r openfeature.InterfaceEvaluationDetails
		r, err = ss.client.ObjectValueDetails(ctx, ss.key, fallback, about)
		ss.got.value, d = r.Value, r.EvaluationDetails
	}
	ss.got.variant, ss.got.reason, ss.got.code = d.Variant, string(d.Reason), string(d.ErrorCode)
	ss.got.flagKey, ss.got.metadata = d.FlagKey, d.FlagMetadata
	if (err != nil) != (ss.got.code != "") {
		return fmt.Errorf("error %w, but error code %q", err, ss.got.code)
	}
	return nil
}

// parseCell reads a cell as a value of the type; quotes are escaped in cells.
func parseCell(kind, text string) (any, error) {
	text = strings.ReplaceAll(text, `\"`, `"`)
	switch kind {
	case "Boolean":
		return strconv.ParseBool(text)
	case "String":
		return text, nil
	case "Integer":
		return strconv.ParseInt(text, 10, 64)
	case "Float":
		return strconv.ParseFloat(text, 64)
	case "Object":
		var value map[string]any
		err := json.Unmarshal([]byte(text), &value)
		return value, err
	}
	return nil, fmt.Errorf("unknown type %q", kind)
}

func checkEqual[T any](what string, want, got T) error {
	if !reflect.DeepEqual(want, got) {
		return fmt.Errorf("%s is %#v, want %#v", what, got, want)
	}
	return nil
}

// registerV2Steps registers the steps of evaluation_v2.feature.
func (ss *scenarioState) registerV2Steps(s *godog.ScenarioContext) {
	ss.registerCommonSteps(s)
	s.Step(`^an? (\w+)-flag with key "([^"]*)" and a fallback value "(.*)"$`, func(kind, key, fallback string) (err error) {
		ss.flagType, ss.key, ss.attributes = kind, key, map[string]any{}
		ss.defaultValue, err = parseCell(kind, fallback)
		return err
	})
	s.Step(`^a context containing a key "([^"]*)", with type "(\w+)" and with value "(.*)"$`, func(name, kind, text string) (err error) {
		ss.attributes[name], err = parseCell(kind, text)
		return err
	})
	s.Step(`^a context containing a key "([^"]*)" with null value$`, func(name string) { ss.attributes[name] = nil })
	s.Step(`^the flag was evaluated with details$`, ss.evaluate)
	s.Step(`^the resolved details value should be "(.*)"$`, func(text string) error {
		want, err := parseCell(ss.flagType, text)
		if err != nil {
			return err
		}
		return checkEqual("the value", want, ss.got.value)
	})
	s.Step(`^the reason should be "(\w+)"$`, func(want string) error { return checkEqual("the reason", want, ss.got.reason) })
	s.Step(`^the error-code should be "(\w+)"$`, func(want string) error { return checkEqual("the error code", want, ss.got.code) })
	s.Step(`^the flag key should be "(.*)"$`, func(want string) error { return checkEqual("the flag key", want, ss.got.flagKey) })
	s.Step(`^the variant should be "(.*)"$`, func(want string) error { return checkEqual("the variant", want, ss.got.variant) })
	s.Step(`^the resolved metadata should contain$`, ss.checkMetadata)
}

func (ss *scenarioState) checkMetadata(table *godog.Table) error {
	for _, row := range table.Rows[1:] {
		name, kind, text := row.Cells[0].Value, row.Cells[1].Value, row.Cells[2].Value
		want, err := parseCell(kind, text)
		if err != nil {
			return err
		}
		var got any
		switch kind {
		case "Integer":
			// JSON has one number type, which the provider always returns as a float64.
			var number float64
			number, err = ss.got.metadata.GetFloat(name)
			got = int64(number)
			if float64(int64(number)) != number {
				err = fmt.Errorf("metadata %s is %v, not a whole number", name, number)
			}
		case "Float":
			got, err = ss.got.metadata.GetFloat(name)
		case "Boolean":
			got, err = ss.got.metadata.GetBool(name)
		default:
			got, err = ss.got.metadata.GetString(name)
		}
		if err != nil {
			return err
		}
		if err := checkEqual("metadata "+name, want, got); err != nil {
			return err
		}
	}
	return nil
}
