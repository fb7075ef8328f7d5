package goff

import (
	"cmp"
	"regexp"
	"strings"
	"sync"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
	"github.com/hoistflags/hoist/internal/importer/jsonlogic"
)

// translateQuery translates JSONLogic, or the query language of `plan eq "pro" and not (age lt 18)`.
func (t *translator) translateQuery(text string) importer.Condition {
	switch text = strings.TrimSpace(text); {
	case text == "":
		return importer.Bool(true)
	case text[0] == '{':
		var expr importer.Value
		t.Decode([]byte(text), &expr)
		logic := jsonlogic.Translator{
			Item:      t.Item,
			Builder:   t.builder,
			Variables: map[string]jsonlogic.Term{"key": {Attribute: importer.TargetingKey}},
		}
		return logic.Condition(expr)
	}
	if joined := lineBreak.ReplaceAllString(text, ""); validQueryPattern().MatchString(joined) {
		text = joined
	} else {
		t.Differs("GO Feature Flag may skip all or part of the query %.60q, and hoist reads it whole; "+
			"write 'and' and 'or' in lower case, one space between words and before a line break, and lists as [1, 2]", text)
	}
	p := queryParser{translator: t, tokens: tokenPattern.FindAllString(text, -1)}
	c := p.parseChain(0)
	p.expect("")
	return c
}

// The syntax that the engine reliably parses. On anything else it may stop without an error and evaluate what it has read so far.
const (
	quotedPattern   = `"(?:[^"\\]|\\["\\/bfnrt]|\\u[[:xdigit:]]{4})*"`
	integerPattern  = `(?:0|[1-9]\d*)`
	decimalPattern  = `-?` + integerPattern + `\.\d+`
	semverPattern   = integerPattern + `\.` + integerPattern + `\.` + integerPattern + `(?:-[0-9A-Za-z.-]+)?(?:\+[0-9A-Za-z.-]+)?`
	scalarPattern   = quotedPattern + `|-?` + integerPattern + `|` + decimalPattern + `|` + semverPattern + `|true|false|null`
	elementsPattern = quotedPattern + `(?:, *` + quotedPattern + `)*|` + integerPattern + `(?:, *` +
		integerPattern + `)*|` + decimalPattern + `(?:, *` + decimalPattern + `)*`
	predicatePattern = `pr|(?:in|IN) \[(?:` + elementsPattern + `)\]|(?:[a-z]{2}|[A-Z]{2}|[=!<>]=?) (?:` + scalarPattern + `)`
	termPattern      = `(?:(?:not ?|NOT ?)?\( ?)*[A-Za-z][\w:-]*(?:\.[A-Za-z][\w:-]*)* (?:` + predicatePattern + `)(?: ?\))*`
)

var (
	validQueryPattern = sync.OnceValue(func() *regexp.Regexp { // compiling it would delay the start of every command
		return regexp.MustCompile(`^` + termPattern + `(?: (?:and|or) ` + termPattern + `)*$`)
	})
	lineBreak      = regexp.MustCompile(`\n *`) // the engine removes line breaks without inserting a space
	tokenPattern   = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[=!<>]=|[\pL\pN_.:+-]+|\S`)
	versionPattern = regexp.MustCompile(`^` + semverPattern + `$`)
)

var operators = map[string]string{
	"eq": evaluator.OpIn, "==": evaluator.OpIn, "ne": evaluator.OpIn, "!=": evaluator.OpIn,
	"lt": evaluator.OpLess, "<": evaluator.OpLess, "le": evaluator.OpLessEqual, "<=": evaluator.OpLessEqual,
	"gt": evaluator.OpGreater, ">": evaluator.OpGreater, "ge": evaluator.OpGreaterEqual, ">=": evaluator.OpGreaterEqual,
	"co": evaluator.OpContains, "sw": evaluator.OpStartsWith, "ew": evaluator.OpEndsWith,
}

// maxParentheses bounds the recursion of the parser.
const maxParentheses = 100

type queryParser struct {
	*translator
	tokens   []string // remaining tokens
	compared bool     // a comparison has already been parsed
}

// next consumes a token. It returns "" at the end.
func (p *queryParser) next() (token string) {
	if len(p.tokens) > 0 {
		token, p.tokens = p.tokens[0], p.tokens[1:]
	}
	return token
}

func (p *queryParser) accept(word string) bool {
	return len(p.tokens) > 0 && strings.EqualFold(p.tokens[0], word) && p.next() != ""
}

func (p *queryParser) expect(want string) {
	if got := p.next(); got != want {
		p.fail(got, cmp.Or(want, "'and', 'or' or the end"))
	}
}

// fail reports only the first syntax error, since later errors follow from it.
func (p *queryParser) fail(got, want string) {
	p.tokens = nil
	if p.Status != importer.LeftOut {
		p.Exclude("a query has %s where %s is expected; correct it at the source", cmp.Or(got, "its end"), want)
	}
}

// parseChain parses operands joined by "and" and "or". Both have the same precedence: a or b and c is (a or b) and c.
func (p *queryParser) parseChain(depth int) importer.Condition {
	c := p.parseOperand(depth)
	for {
		switch {
		case p.accept("and"):
			c = importer.And(c, p.parseOperand(depth))
		case p.accept("or"):
			c = importer.Or(c, p.parseOperand(depth))
		default:
			return c
		}
	}
}

func (p *queryParser) parseOperand(depth int) importer.Condition {
	negate := p.accept("not")
	if depth < maxParentheses && p.accept("(") {
		c := p.parseChain(depth + 1)
		p.expect(")")
		return importer.NotIf(negate, c)
	}
	if negate {
		p.fail(p.next(), "(")
	}
	path := p.next()
	if last := strings.LastIndex(path, "."); last >= 0 && p.compared {
		p.Differs("if %s is missing, GO Feature Flag reuses the previous attribute's value for %s; in hoist it is missing",
			path[:last], path)
	}
	p.compared = true
	return p.parseComparison(p.attributeName(path))
}

func (p *queryParser) parseComparison(name string) importer.Condition {
	word := strings.ToLower(p.next())
	switch {
	case word == "pr":
		return importer.Exists(name)
	case word == "in":
		p.expect("[")
		values := []importer.Value{p.parseValue(p.next())}
		for p.accept(",") {
			values = append(values, p.parseValue(p.next()))
		}
		p.expect("]")
		return importer.Is(name, values...)
	case operators[word] == "":
		p.fail(word, "an operator")
	}
	c := importer.Condition{Attribute: name, Operator: operators[word], Scalar: true, Negate: word == "ne" || word == "!="}
	return p.completeComparison(c, p.next())
}

// parseValue parses a literal. Like the engine, it does not unescape strings.
func (p *queryParser) parseValue(literal string) (v importer.Value) {
	if len(literal) > 1 && literal[0] == '"' {
		return evaluator.String(literal[1 : len(literal)-1])
	}
	if v.UnmarshalJSON([]byte(literal)) != nil {
		p.fail(literal, "a value")
	}
	return v
}
