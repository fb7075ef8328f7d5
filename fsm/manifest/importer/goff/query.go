package goff

import (
	"cmp"
	"regexp"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/manifest/importer"
	"github.com/hoistflags/hoist/fsm/manifest/importer/jsonlogic"
)

// query translates JSONLogic, or the language in which `plan eq "pro" and not (age lt 18)` is written.
func (t *translator) query(text string) importer.Condition {
	switch text = strings.TrimSpace(text); {
	case text == "":
		return importer.Bool(true)
	case text[0] == '{':
		var expr importer.Value
		t.Decode([]byte(text), &expr)
		logic := jsonlogic.Translator{Item: t.Item, Builder: t.builder, Variables: map[string]jsonlogic.Term{"key": {Attribute: importer.TargetingKey}}}
		isTrue := func(attribute string) importer.Condition { return importer.Is(attribute, evaluator.Bool(true)) }
		return logic.Where(logic.Cases(expr), func(term jsonlogic.Term) importer.Condition { return logic.Test(term, isTrue) })
	}
	p := parser{translator: t, tokens: token.FindAllString(text, -1)}
	c := p.chain(0)
	p.expect("")
	return c
}

var (
	token   = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|[=!<>]=|[\pL\pN_.:+-]+|\S`)
	version = regexp.MustCompile(`^\d+\.\d+\.\d+$`)
)

var operators = map[string]string{
	"eq": evaluator.OpIn, "==": evaluator.OpIn, "ne": evaluator.OpIn, "!=": evaluator.OpIn,
	"lt": evaluator.OpLess, "<": evaluator.OpLess, "le": evaluator.OpLessEqual, "<=": evaluator.OpLessEqual,
	"gt": evaluator.OpGreater, ">": evaluator.OpGreater, "ge": evaluator.OpGreaterEqual, ">=": evaluator.OpGreaterEqual,
	"co": evaluator.OpContains, "sw": evaluator.OpStartsWith, "ew": evaluator.OpEndsWith,
}

// maxParentheses bounds the recursion of the parser.
const maxParentheses = 100

type parser struct {
	*translator
	tokens []string // that are still to be read
}

// next is empty at the end.
func (p *parser) next() (token string) {
	if len(p.tokens) > 0 {
		token, p.tokens = p.tokens[0], p.tokens[1:]
	}
	return token
}

func (p *parser) take(word string) bool {
	return len(p.tokens) > 0 && strings.EqualFold(p.tokens[0], word) && p.next() != ""
}

func (p *parser) expect(want string) {
	if got := p.next(); got != want {
		p.fail(got, cmp.Or(want, "and, or, or the end"))
	}
}

// fail names the first mistake only: the others follow from it.
func (p *parser) fail(got, want string) {
	if p.tokens = nil; p.Status != importer.LeftOut {
		p.Refuse("a query has %s where %s is expected; correct it at the source", cmp.Or(got, "its end"), want)
	}
}

// chain reads from left to right: and binds no closer than or.
func (p *parser) chain(depth int) importer.Condition {
	c := p.operand(depth)
	for {
		switch {
		case p.take("and"):
			c = importer.And(c, p.operand(depth))
		case p.take("or"):
			c = importer.Or(c, p.operand(depth))
		default:
			return c
		}
	}
}

func (p *parser) operand(depth int) importer.Condition {
	negate := p.take("not")
	if depth < maxParentheses && p.take("(") {
		c := p.chain(depth + 1)
		p.expect(")")
		return importer.NotIf(negate, c)
	}
	if negate {
		p.fail(p.next(), "(")
	}
	name := p.attribute(p.next())
	c := p.comparison(name)
	if name == "anonymous" { // false unless a context says otherwise
		return importer.IfMissing(name, c, importer.Holds(c, evaluator.Attribute{Name: name, Value: evaluator.Bool(false)}))
	}
	return c
}

func (p *parser) comparison(name string) importer.Condition {
	word := strings.ToLower(p.next())
	switch {
	case word == "pr":
		return importer.Exists(name)
	case word == "in":
		p.expect("[")
		values := []importer.Value{p.value()}
		for p.take(",") {
			values = append(values, p.value())
		}
		p.expect("]")
		return importer.Is(name, values...)
	case operators[word] == "":
		p.fail(word, "an operator")
	}
	c := importer.Condition{Attribute: name, Operator: operators[word], Scalar: true, Negate: word == "ne" || word == "!="}
	if len(p.tokens) > 0 && version.MatchString(p.tokens[0]) {
		c.Operator, c.As = "semver-"+strings.Replace(c.Operator, evaluator.OpIn, "eq", 1), evaluator.AsFullVersion
		return importer.AnyOf(c, evaluator.String(p.next()))
	}
	return p.compare(c, p.value())
}

var types = map[evaluator.ValueKind]string{evaluator.KindString: "string", evaluator.KindNumber: "number", evaluator.KindBool: "boolean"}

// compare holds only for an attribute of the value's type. Texts are compared in lower case.
func (p *parser) compare(c importer.Condition, v importer.Value) importer.Condition {
	isText := v.Kind() == evaluator.KindString
	switch c.Operator {
	case evaluator.OpLess, evaluator.OpLessEqual, evaluator.OpGreater, evaluator.OpGreaterEqual:
		if isText {
			p.Differs("%s is put in order as a text, with upper case before lower case", c.Attribute)
		}
		return importer.Order(c.Attribute, c.Operator, v)
	case evaluator.OpIn:
		if v.Kind() == evaluator.KindNull {
			return importer.NotIf(!c.Negate, importer.Exists(c.Attribute))
		}
	}
	c.IgnoreCase = isText
	typed := importer.Or(importer.Bool(!c.Negate), importer.HasType(c.Attribute, types[v.Kind()]))
	return importer.And(typed, importer.AnyOf(c, importer.Readable(c.Operator, v)...))
}

func (p *parser) value() (v importer.Value) {
	if text := p.next(); v.UnmarshalJSON([]byte(text)) != nil {
		p.fail(text, "a value")
	}
	return v
}
