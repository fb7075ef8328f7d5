package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
)

// probe is an attribute that a definition reads, and how to draw values that tell right from wrong there. Contexts drawn
// without regard to the flag would miss nearly every rule.
type probe struct {
	path []string
	draw func() any
}

// attribute picks an attribute for the present definition and returns how the definition names it.
func (g *generator) attribute(draw func() any) string {
	path := []string{pick(g, "a", "b", "c", "d", "e", "f", "g", "targetingKey", "user.plan", "größe", "constructor", "__proto__")}
	if g.oneIn(8) {
		path = append([]string{pick(g, "a", "user")},
			several(g.IntN(3), func() string { return pick(g, "id", "a/b", "~1", "0", "length") })...)
	}
	if g.inList {
		path[0] = evaluator.Item
	}
	g.probes[g.key] = append(g.probes[g.key], probe{path, draw})
	if len(path) == 1 && !g.oneIn(20) {
		return path[0]
	}
	var pointer strings.Builder
	for _, step := range path {
		pointer.WriteString("/" + strings.ReplaceAll(strings.ReplaceAll(step, "~", "~0"), "/", "~1"))
	}
	return pointer.String()
}

// refer notes that the present definition reads what another one does.
func (g *generator) refer(key string) string {
	g.probes[g.key] = append(g.probes[g.key], g.probes[key][:min(len(g.probes[key]), 8)]...)
	return key
}

func (g *generator) context(probes []probe) object {
	context := object{}
	for _, p := range slices.Backward(probes) {
		switch g.IntN(16) {
		case 0: // missing
		case 1:
			put(context, p.path[:1+g.IntN(len(p.path))], g.anything())
		case 2:
			put(context, p.path, several(g.IntN(4), func() any { return pick(g, p.draw, p.draw, g.anything)() }))
		default:
			put(context, p.path, p.draw())
		}
	}
	// The API rejects longer values and other keys before anything is evaluated.
	maps.DeleteFunc(context, func(_ string, value any) bool { return len(encode(value)) > 4096 })
	if key, ok := context["targetingKey"].(string); !ok && context["targetingKey"] != nil || len(key) > 512 {
		context["targetingKey"] = g.text()
	}
	return context
}

func put(into object, path []string, value any) {
	if len(path) > 1 {
		inner := object{}
		put(inner, path[1:], value)
		value = inner
	}
	into[path[0]] = value
}

// near is the value itself, or one that a careless reader takes for it.
func (g *generator) near(value any) any {
	if g.oneIn(3) {
		return value
	}
	text := fmt.Sprint(value)
	letters := []rune(text)
	at := g.IntN(len(letters) + 1)
	before, after := string(letters[:at]), string(letters[min(at+1, len(letters)):])
	return pick(g, text, strings.ToUpper(text), strings.ToLower(text), text+pick(g, "\n", " ", g.letter()), g.letter()+text,
		before+after, before+g.letter()+after, before+fmt.Sprint(g.IntN(10))+after, strings.Split(text, "/")[0])
}
