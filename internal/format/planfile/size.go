package planfile

import (
	"fmt"

	"github.com/hoistflags/hoist/evaluator"
)

// Limits of a document. A parsed value takes about a hundred times the memory of the two bytes that it needs in the source.
const (
	maxDocument = 1 << 20 // bytes, with aliases expanded; it equals the API's limit for a plan
	maxValues   = 50_000  // enough for any value of a config, which has at most 64 KiB
)

// CheckSize rejects a YAML or JSON document that could have too many values. Call it before parsing the document.
//
// Every value but the first needs one of a few indicator characters. They are also counted inside strings, which only a parser could skip.
func CheckSize(document []byte) evaluator.Problems {
	indicators := 0
	for _, c := range document {
		switch c {
		case ',', ':', '-', '?', '[', '{':
			if indicators++; indicators > maxValues {
				return tooManyValues()
			}
		}
	}
	return nil
}

func tooManyValues() evaluator.Problems {
	return evaluator.Problems{
		{
			Field:   "/",
			Code:    "plan.size",
			Message: fmt.Sprintf("the document has more than %d values; use fewer steps or metrics", maxValues),
		},
	}
}

// expandedSize counts a parsed document with its YAML aliases expanded. A few kilobytes of aliases can expand to terabytes.
type expandedSize struct{ values, bytes int }

// checkExpandedSize rejects a document that exceeds a limit once its aliases are expanded.
func checkExpandedSize(document any) evaluator.Problems {
	var size expandedSize
	switch size.add(document); {
	case size.bytes > maxDocument:
		return evaluator.Problems{
			{Field: "/", Code: "decode.yaml", Message: "the document exceeds 1 MiB with its aliases expanded; use fewer aliases"},
		}
	case size.values > maxValues:
		return tooManyValues()
	}
	return nil
}

// add counts a value. It does not descend once the bytes exceed their limit.
func (s *expandedSize) add(value any) {
	s.values, s.bytes = s.values+1, s.bytes+1
	if s.bytes > maxDocument {
		return
	}
	switch value := value.(type) {
	case string:
		s.bytes += len(value)
	case []any:
		for _, element := range value {
			s.add(element)
		}
	case map[string]any:
		for name, element := range value {
			s.bytes += len(name)
			s.add(element)
		}
	case map[any]any:
		for name, element := range value {
			s.add(name)
			s.add(element)
		}
	}
}
