package valueschema

import (
	"context"
	"errors"
	"fmt"
	"regexp"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/hoistflags/hoist/evaluator/pattern"
)

// Limits of regular expressions.
const (
	maxPatternBytes        = 512
	maxPatternInstructions = 2000
	maxCompiledBytes       = 2 << 20 // of all distinct patterns of a schema
)

// compiledPattern is a regular expression with its size. Matching takes at most one step per instruction and byte.
type compiledPattern struct {
	*regexp.Regexp
	text         string
	instructions int
}

// String returns the pattern as it is written in the schema.
func (p compiledPattern) String() string { return p.text }

// patternEngine is the library's engine for the regular expressions of one schema. RE2 does not backtrack.
type patternEngine struct {
	ctx      context.Context
	compiled map[string]compiledPattern // the library compiles each pattern twice
	bytes    int                        // of the compiled patterns
	sealed   bool                       // the schema is compiled, so further patterns are values of the format regex
}

var errPatternsTooLarge = errors.New("the patterns are too large")

func (e *patternEngine) tooLarge() bool { return e.bytes > maxCompiledBytes }

// compile implements jsonschema.RegexpEngine. It fails at once after the context is done or the limit is exceeded.
func (e *patternEngine) compile(text string) (jsonschema.Regexp, error) {
	if known, ok := e.compiled[text]; ok {
		return known, nil
	}
	switch {
	case e.ctx.Err() != nil:
		return nil, e.ctx.Err()
	case e.tooLarge():
		return nil, errPatternsTooLarge
	case len(text) > maxPatternBytes:
		return nil, fmt.Errorf("a pattern is at most %d bytes", maxPatternBytes)
	}
	size, err := pattern.Measure(text)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%w; patterns use RE2, which has no look-around or back-references", err)
	case size.Instructions > maxPatternInstructions:
		return nil, fmt.Errorf("the pattern has more than %d instructions; use maxLength instead of long repetitions",
			maxPatternInstructions)
	case e.sealed: // the library uses only the error
		return compiledPattern{text: text}, nil
	}
	e.bytes += size.Bytes
	if e.tooLarge() {
		return nil, errPatternsTooLarge
	}
	compiled, err := pattern.Compile(text)
	if err != nil {
		return nil, err
	}
	e.compiled[text] = compiledPattern{compiled, text, size.Instructions}
	return e.compiled[text], nil
}
