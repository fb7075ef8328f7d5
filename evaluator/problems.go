package evaluator

import (
	"fmt"
	"strconv"
	"strings"
)

// Problem is one place of a definition that cannot be accepted.
type Problem struct {
	Field   string `json:"field"`   // JSON pointer into the definition, e.g. /rules/0/if/1/values/0
	Code    string `json:"code"`    // e.g. flag.weights.sum
	Message string `json:"message"` // what is wrong and what to do
}

// Text is the message as people read it. Message itself is stored with refusals, and servers of different releases hash it, so words
// that a release wrote there stay; better ones belong here.
func (p Problem) Text() string {
	if strings.HasSuffix(p.Code, ".split.hash") {
		return p.Message + ", or the profile of another system as hoist import writes it, such as " + HashLaunchDarkly
	}
	var sum int
	if n, _ := fmt.Sscanf(p.Message, "the weights sum to %d;", &sum); n == 0 { // anything else is no such message
		return p.Message
	}
	percent := func(weight int) string { return strconv.FormatFloat(float64(weight)/1000, 'f', -1, 64) + " %" }
	if sum == 0 {
		return "the shares add up to 0 %, not 100 %; say which variant gets which share"
	}
	if sum > gridUnits {
		return fmt.Sprintf("the shares add up to %s, not 100 %%; take %s (weight %d) from one of them", percent(sum), percent(sum-gridUnits), sum-gridUnits)
	}
	return fmt.Sprintf("the shares add up to %s, not 100 %%; add %s (weight %d) to one of them", percent(sum), percent(gridUnits-sum), gridUnits-sum)
}

// Problems is every reason why a definition is refused. DecodeFlag, DecodeSegment, Compile and CompileSegment return
// it as their error; codes that start with "decode." mean that the body could not be read at all.
type Problems []Problem

func (p Problems) Error() string {
	var b strings.Builder
	for i, one := range p {
		if i > 0 {
			b.WriteString("; ")
		}
		if one.Field != "" {
			b.WriteString(one.Field + ": ")
		}
		b.WriteString(one.Message)
	}
	return b.String()
}

// Undecodable reports whether the definition could not be read, as opposed to read and refused.
func (p Problems) Undecodable() bool {
	return len(p) > 0 && strings.HasPrefix(p[0].Code, "decode.")
}

// MaxProblems is how many anybody is told at once. A body may hold millions, each of which takes more memory than what it is about.
const MaxProblems = 1000

// add appends a problem at field.
func (p *Problems) add(field place, code, format string, args ...any) {
	if len(*p) >= MaxProblems {
		return
	}
	*p = append(*p, Problem{Field: field.pointer(), Code: code, Message: fmt.Sprintf(format, args...)})
}

// place is a path into a definition. It becomes text only when something is wrong there, because checking a good
// flag is on the way of every write.
type place struct {
	parent *place
	name   string
	index  int // used when name is empty
}

func (p *place) at(name string) place { return place{parent: p, name: name} }
func (p *place) nth(i int) place      { return place{parent: p, index: i} }

// pointer clones each name, and walks up in a loop: the compiler would else move every place to the heap, good flags' too.
func (p place) pointer() string {
	text := ""
	for at := &p; at.parent != nil; at = at.parent {
		step := strings.Clone(at.name)
		if step == "" {
			step = strconv.Itoa(at.index)
		}
		text = "/" + escapeStep.Replace(step) + text
	}
	return text
}

// escapeStep writes one step of a JSON pointer (RFC 6901).
var escapeStep = strings.NewReplacer("~", "~0", "/", "~1")
