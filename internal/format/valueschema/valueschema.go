// Package valueschema validates the values of flags against JSON Schemas. It runs before a write is proposed and never inside the state
// machine, so an upgrade of the validation library cannot change how a stored log replays.
//
// Schemas are untrusted. The package loads no other document, and limits the work of compiling a schema and of validating a value. Those
// limits count steps and not time, so servers and "hoist validate" agree.
package valueschema

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
	"golang.org/x/text/language"
	"golang.org/x/text/message"

	"github.com/hoistflags/hoist/evaluator"
)

const (
	location    = "hoist:///schema" // base URI of a schema without $id
	maxProblems = 10                // per schema or value
	maxMessage  = 300               // bytes; messages quote values and enumerations
)

// Compiler returns an fsm.SchemaCompiler for one write. It is not safe for concurrent use. After ctx is done, it reports every schema and
// value as a problem.
func Compiler(ctx context.Context) func(evaluator.Value) (func(evaluator.Value) evaluator.Problems, evaluator.Problems) {
	timedOut := evaluator.Problems{
		{Code: "schema.timeout", Message: "the request ended before all values were validated; write fewer flags at once"},
	}
	var lastSource evaluator.Value // neighbouring flags often have the same schema
	var last *jsonschema.Schema
	return func(source evaluator.Value) (func(evaluator.Value) evaluator.Problems, evaluator.Problems) {
		if ctx.Err() != nil {
			return nil, timedOut
		}
		if last == nil || !lastSource.Equal(source) {
			compiled, problems := compile(ctx, source)
			if ctx.Err() != nil {
				return nil, timedOut
			}
			if len(problems) > 0 {
				return nil, problems
			}
			lastSource, last = source, compiled
		}
		schema := last
		return func(value evaluator.Value) evaluator.Problems {
			if ctx.Err() != nil {
				return timedOut
			}
			problems := validate(schema, value)
			if len(problems) > 0 && ctx.Err() != nil { // the cause may be the patternEngine, and not the value
				return timedOut
			}
			return problems
		}, nil
	}
}

// noLoader replaces the library's loader, which reads files.
type noLoader struct{}

func (noLoader) Load(string) (any, error) { return nil, errors.ErrUnsupported }

func compile(ctx context.Context, source evaluator.Value) (*jsonschema.Schema, evaluator.Problems) {
	if countSubschemas(source) > maxSubschemas {
		return nil, problem("", "schema.size", "a schema has at most %d objects and booleans", maxSubschemas)
	}
	document, err := decode(source)
	if err != nil {
		return nil, problem("", "schema.invalid", "%v", err)
	}
	c := jsonschema.NewCompiler()
	c.DefaultDraft(jsonschema.Draft2020)
	c.UseLoader(noLoader{})
	engine := &patternEngine{ctx: ctx, compiled: map[string]compiledPattern{}}
	c.UseRegexpEngine(engine.compile)
	c.AssertFormat()
	for _, format := range formats() {
		c.RegisterFormat(format)
	}
	if err := c.AddResource(location, document); err != nil {
		return nil, problem("", "schema.invalid", "%v", err)
	}
	schema, err := c.Compile(location)
	engine.sealed = true
	if engine.tooLarge() {
		return nil, problem("", "schema.size", "the patterns of a schema take at most %d MiB when compiled; "+
			"use maxLength instead of long repetitions, or fewer distinct patterns", maxCompiledBytes>>20)
	}
	if load, ok := errors.AsType[*jsonschema.LoadURLError](err); ok {
		return nil, externalReference("", load.URL)
	}
	if invalid, ok := errors.AsType[*jsonschema.SchemaValidationError](err); ok {
		return nil, problemsOf(invalid.Err, "schema.invalid")
	}
	if err != nil {
		return nil, problem("", "schema.invalid", "%s", strings.ReplaceAll(err.Error(), location, ""))
	}
	return schema, checkKeywords(source, schema)
}

func externalReference(field, url string) evaluator.Problems {
	return problem(field, "schema.reference",
		"%.120q is outside the schema, and hoist loads no files or URLs; copy the definition into $defs, "+
			"and name draft 4, 6, 7, 2019-09 or 2020-12 in $schema", strings.TrimPrefix(url, "hoist:///"))
}

func validate(schema *jsonschema.Schema, value evaluator.Value) evaluator.Problems {
	if !affordable(schema, value) {
		return problem("", "schema.cost",
			"validating this value takes too many steps; simplify the schema's nested alternatives, patterns or enumerations")
	}
	instance, err := decode(value)
	if err == nil {
		err = schema.Validate(instance)
	}
	if err == nil {
		return nil
	}
	return problemsOf(err, "schema.violation")
}

// decode converts a value to the library's representation. Numbers keep their decimal text, so that 0.3 is a multiple of 0.1.
func decode(v evaluator.Value) (any, error) {
	return jsonschema.UnmarshalJSON(bytes.NewReader(v.AppendJSON(nil)))
}

// problemsOf returns the first problems of a validation error, ordered by path. The result is not empty.
func problemsOf(err error, code string) evaluator.Problems {
	root, ok := errors.AsType[*jsonschema.ValidationError](err)
	if !ok {
		return problem("", code, "%v", err)
	}
	var problems evaluator.Problems
	printer := message.NewPrinter(language.English)
	var collect func(e *jsonschema.ValidationError, prefix string)
	collect = func(e *jsonschema.ValidationError, prefix string) {
		switch e.ErrorKind.(type) {
		case *kind.AnyOf, *kind.OneOf:
			if len(e.Causes) > 0 {
				prefix = "no alternative matches: "
			}
		case *kind.Contains, *kind.MinContains, *kind.PropertyNames: // their causes are not errors of the value at that path
			e = &jsonschema.ValidationError{InstanceLocation: e.InstanceLocation, ErrorKind: e.ErrorKind}
		}
		if len(e.Causes) == 0 && len(problems) < 20*maxProblems {
			problems = append(problems, problem(pointer(e.InstanceLocation), code, "%s%s", prefix, describe(e.ErrorKind, printer))...)
		}
		for _, cause := range e.Causes {
			collect(cause, prefix)
		}
	}
	collect(root, "")
	slices.SortFunc(problems, func(a, b evaluator.Problem) int {
		return cmp.Or(cmp.Compare(a.Field, b.Field), cmp.Compare(a.Message, b.Message))
	})
	problems = slices.CompactFunc(problems, func(a, b evaluator.Problem) bool { return a.Field == b.Field && a.Message == b.Message })
	return problems[:min(len(problems), maxProblems)]
}

var (
	escapeToken   = strings.NewReplacer("~", "~0", "/", "~1")
	unescapeToken = strings.NewReplacer("~1", "/", "~0", "~")
)

// pointer returns the JSON pointer of a path.
func pointer(path []string) string {
	var b strings.Builder
	for _, token := range path {
		b.WriteString("/" + escapeToken.Replace(token))
	}
	return b.String()
}

func problem(field, code, format string, args ...any) evaluator.Problems {
	text := fmt.Sprintf(format, args...)
	if len(text) > maxMessage {
		text = strings.ToValidUTF8(text[:maxMessage], "") + "..."
	}
	return evaluator.Problems{{Field: field, Code: code, Message: text}}
}
