package valueschema

import (
	"fmt"
	"math/big"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
	"golang.org/x/text/message"

	"github.com/hoistflags/hoist/evaluator"
)

// describe returns the message of a violation. It replaces the library's messages for bounds, which read as if one exact value were
// required.
func describe(violation jsonschema.ErrorKind, printer *message.Printer) string {
	switch k := violation.(type) {
	case *kind.Minimum:
		return numberMessage("at least", k.Want, k.Got)
	case *kind.Maximum:
		return numberMessage("at most", k.Want, k.Got)
	case *kind.ExclusiveMinimum:
		return numberMessage("greater than", k.Want, k.Got)
	case *kind.ExclusiveMaximum:
		return numberMessage("less than", k.Want, k.Got)
	case *kind.MultipleOf:
		return numberMessage("a multiple of", k.Want, k.Got)
	case *kind.MinLength:
		return countMessage("at least", k.Want, k.Got, "character", "characters")
	case *kind.MaxLength:
		return countMessage("at most", k.Want, k.Got, "character", "characters")
	case *kind.MinItems:
		return countMessage("at least", k.Want, k.Got, "item", "items")
	case *kind.MaxItems:
		return countMessage("at most", k.Want, k.Got, "item", "items")
	case *kind.MinProperties:
		return countMessage("at least", k.Want, k.Got, "property", "properties")
	case *kind.MaxProperties:
		return countMessage("at most", k.Want, k.Got, "property", "properties")
	case *kind.MinContains:
		return countMessage("at least", k.Want, len(k.Got), `item that matches "contains"`, `items that match "contains"`)
	case *kind.MaxContains:
		return countMessage("at most", k.Want, len(k.Got), `item that matches "contains"`, `items that match "contains"`)
	}
	return violation.LocalizedString(printer)
}

func numberMessage(relation string, want, got *big.Rat) string {
	text := func(r *big.Rat) []byte {
		f, _ := r.Float64()
		return evaluator.Number(f).AppendJSON(nil)
	}
	return fmt.Sprintf("must be %s %s, got %s", relation, text(want), text(got))
}

func countMessage(relation string, want, got int, singular, plural string) string {
	noun := plural
	if want == 1 {
		noun = singular
	}
	return fmt.Sprintf("must have %s %d %s, got %d", relation, want, noun, got)
}
