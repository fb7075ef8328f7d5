// Checkcases evaluates files in the format of evaluator/testdata/cases, and fails at the first unexpected result. `make same-answers-go`
// builds it against the module hoist-go.
//
//	go run ./sdk/checkcases evaluator/testdata/cases/*.json
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"os"
	"runtime"

	"github.com/hoistflags/hoist/evaluator"
)

type caseFile struct {
	Flags, Segments []json.RawMessage
	Cases           []struct {
		Name, Flag string
		Context    json.RawMessage
		Expect     expectation
	}
}

type expectation struct {
	Value                  *evaluator.Value
	Variant, RuleID, Label string
	Reason                 evaluator.Reason
	ErrorCode              evaluator.ErrorCode
}

func (e expectation) matches(r evaluator.Result) bool {
	return e.Variant == r.Variant && e.RuleID == r.RuleID && e.Label == r.Label && e.Reason == r.Reason && e.ErrorCode == r.ErrorCode &&
		(e.Value != nil) == r.HasValue && (e.Value == nil || e.Value.Equal(r.Value))
}

func main() {
	log.SetFlags(0)
	total := 0
	for _, path := range os.Args[1:] {
		cases, err := checkFile(path)
		if err != nil {
			log.Fatalf("%s: %v", path, err)
		}
		total += cases
	}
	if total == 0 {
		log.Fatal("no cases found; usage: checkcases FILE...")
	}
	fmt.Println(total, "cases passed with", runtime.Version())
}

func checkFile(path string) (cases int, err error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	var file caseFile
	if err := json.Unmarshal(data, &file); err != nil {
		return 0, err
	}
	changes := evaluator.Changes{Revision: 1}
	changes.Flags, err = compileAll(file.Flags, evaluator.DecodeFlag, evaluator.Compile)
	if err != nil {
		return 0, err
	}
	changes.Segments, err = compileAll(file.Segments, evaluator.DecodeSegment, evaluator.CompileSegment)
	if err != nil {
		return 0, err
	}
	snapshot := evaluator.EmptySnapshot("cases").With(changes)
	for _, c := range file.Cases {
		var context evaluator.Context
		if err := evaluator.ParseContext(c.Context, &context); err != nil {
			return 0, fmt.Errorf("%s: %w", c.Name, err)
		}
		if result := snapshot.Evaluate(c.Flag, &context); !c.Expect.matches(result) {
			return 0, fmt.Errorf("%s: got %+v, expected %+v", c.Name, result, c.Expect)
		}
	}
	return len(file.Cases), nil
}

func compileAll[D, C any](records []json.RawMessage, decode func([]byte) (*D, error), compile func(*D) (*C, error)) ([]*C, error) {
	compiled := make([]*C, len(records))
	for i, record := range records {
		definition, err := decode(record)
		if err == nil {
			compiled[i], err = compile(definition)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", record, err)
		}
	}
	return compiled, nil
}
