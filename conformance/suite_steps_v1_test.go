package conformance

import (
	"context"
	"fmt"
	"strconv"

	"github.com/cucumber/godog"
)

// registerV1Steps registers the steps of evaluation.feature, the older suite with one step per type.
func (ss *scenarioState) registerV1Steps(s *godog.ScenarioContext) {
	ss.registerCommonSteps(s)
	ask := func(ctx context.Context, kind, key, fallback string) (err error) {
		ss.key, ss.attributes = key, map[string]any{}
		if ss.defaultValue, err = parseCell(kind, fallback); err != nil {
			return err
		}
		return ss.evaluate(ctx)
	}
	for word, kind := range map[string]string{"boolean": "Boolean", "string": "String", "integer": "Integer", "float": "Float"} {
		s.Step(`^an? `+word+` flag with key "([^"]*)" is evaluated with (?:details and )?default value "?([^"]*)"?$`,
			func(ctx context.Context, key, fallback string) error { return ask(ctx, kind, key, fallback) })
		s.Step(`^the resolved `+word+` value should be "?([^"]*)"?$`, func(text string) error { return ss.checkValue(kind, text) })
		s.Step(`^the resolved `+word+
			` details value should be "?([^",]*)"?, the variant should be "([^"]*)", and the reason should be "([^"]*)"$`,
			func(text, variant, reason string) error {
				if err := ss.checkValue(kind, text); err != nil {
					return err
				}
				return ss.checkVariant(variant, reason)
			})
	}
	s.Step(`^an object flag with key "([^"]*)" is evaluated with (?:details and )?a null default value$`,
		func(ctx context.Context, key string) error {
			ss.key, ss.attributes, ss.defaultValue = key, map[string]any{}, nil
			return ss.evaluate(ctx)
		})
	s.Step(
		`^the resolved object (?:details )?value should be contain fields "([^"]*)", "([^"]*)", and "([^"]*)", with values "([^"]*)", "([^"]*)" and (\d+), respectively$`,
		ss.checkFields,
	)
	s.Step(`^the variant should be "([^"]*)", and the reason should be "([^"]*)"$`, ss.checkVariant)
	ss.registerV1ContextSteps(s)
	ss.registerV1ErrorSteps(s, ask)
}

func (ss *scenarioState) checkValue(kind, text string) error {
	want, err := parseCell(kind, text)
	if err != nil {
		return err
	}
	return checkEqual("the value", want, ss.got.value)
}

func (ss *scenarioState) checkVariant(variant, reason string) error {
	if err := checkEqual("the variant", variant, ss.got.variant); err != nil {
		return err
	}
	return checkEqual("the reason", reason, ss.got.reason)
}

func (ss *scenarioState) checkFields(a, b, c, first, second, third string) error {
	flag, err := strconv.ParseBool(first)
	if err != nil {
		return err
	}
	number, err := strconv.ParseFloat(third, 64)
	if err != nil {
		return err
	}
	return checkEqual("the value", any(map[string]any{a: flag, b: second, c: number}), ss.got.value)
}

func (ss *scenarioState) registerV1ContextSteps(s *godog.ScenarioContext) {
	s.Step(`^context contains keys "([^"]*)", "([^"]*)", "([^"]*)", "([^"]*)" with values "([^"]*)", "([^"]*)", (\d+), "([^"]*)"$`,
		func(a, b, c, d, first, second, third, fourth string) error {
			number, err := strconv.ParseInt(third, 10, 64)
			ss.attributes = map[string]any{a: first, b: second, c: number, d: fourth}
			return err
		})
	s.Step(`^a flag with key "([^"]*)" is evaluated with default value "([^"]*)"$`, func(ctx context.Context, key, fallback string) error {
		ss.key, ss.defaultValue = key, fallback
		return ss.evaluate(ctx)
	})
	s.Step(`^the resolved string response should be "([^"]*)"$`, func(want string) error { return ss.checkValue("String", want) })
	s.Step(`^the resolved flag value is "([^"]*)" when the context is empty$`, func(ctx context.Context, want string) error {
		ss.attributes = map[string]any{}
		if err := ss.evaluate(ctx); err != nil {
			return err
		}
		return ss.checkValue("String", want)
	})
}

func (ss *scenarioState) registerV1ErrorSteps(s *godog.ScenarioContext, ask func(ctx context.Context, kind, key, fallback string) error) {
	s.Step(`^a non-existent string flag with key "([^"]*)" is evaluated with details and a fallback value "([^"]*)"$`,
		func(ctx context.Context, key, fallback string) error { return ask(ctx, "String", key, fallback) })
	s.Step(`^a string flag with key "([^"]*)" is evaluated as an integer, with details and a fallback value (\d+)$`,
		func(ctx context.Context, key, fallback string) error { return ask(ctx, "Integer", key, fallback) })
	s.Step(`^the default (?:string|integer) value should be returned$`, func() error {
		return checkEqual("the value", ss.defaultValue, ss.got.value)
	})
	s.Step(`^the reason should indicate an error and the error code should indicate .* with "(\w+)"$`, func(code string) error {
		if ss.got.reason != "ERROR" {
			return fmt.Errorf("the reason is %s", ss.got.reason)
		}
		return checkEqual("the error code", code, ss.got.code)
	})
}
