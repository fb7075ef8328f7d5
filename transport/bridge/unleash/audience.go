package unleash

import (
	"reflect"
	"slices"
)

// audience is a condition in disjunctive normal form, the only form that Unleash supports: it is true if any strategy matches. An empty
// audience matches no users.
type audience []strategy

// allUsers returns an audience with one unconditional strategy.
func allUsers() audience { return audience{{}} }

func constant(holds bool) audience {
	if holds {
		return allUsers()
	}
	return nil
}

// strategy matches if its constraints, its dependencies and its own named test all match.
type strategy struct {
	Name        string       `json:"name"` // the strategy's own test; if it has none, empty until finalize
	Parameters  parameters   `json:"parameters"`
	Constraints []constraint `json:"constraints,omitempty"`
	Variants    []variant    `json:"variants,omitempty"`
	needs       []dependency // Unleash attaches dependencies to the feature, so all its strategies must agree
}

type parameters struct {
	Rollout    string  `json:"rollout,omitempty"`
	Percentage string  `json:"percentage,omitempty"`
	GroupID    *string `json:"groupId,omitempty"`
	Stickiness string  `json:"stickiness,omitempty"`
	HostNames  string  `json:"hostNames,omitempty"`
	IPs        string  `json:"IPs,omitempty"`
}

type constraint struct {
	ContextName     string   `json:"contextName"`
	Operator        string   `json:"operator"`
	Values          []string `json:"values,omitempty"`
	Value           string   `json:"value,omitempty"`
	Inverted        bool     `json:"inverted"`
	CaseInsensitive bool     `json:"caseInsensitive"`
}

type dependency struct {
	Feature  string   `json:"feature"`
	Enabled  bool     `json:"enabled"`
	Variants []string `json:"variants,omitempty"`
}

// union returns a followed by the elements of b that are not in a.
func union[T any](a, b []T) []T {
	a = slices.Clip(a)
	for _, x := range b {
		if !slices.ContainsFunc(a, func(y T) bool { return reflect.DeepEqual(x, y) }) {
			a = append(a, x)
		}
	}
	return a
}

func includes[T any](a, b []T) bool { return len(union(a, b)) == len(a) }

// hasTestOf reports whether o has no test of its own or the same test as s.
func (s strategy) hasTestOf(o strategy) bool {
	return o.Name == "" || s.Name == o.Name && reflect.DeepEqual(s.Parameters, o.Parameters)
}

// implies reports whether o matches whenever s does, ignoring dependencies.
func (s strategy) implies(o strategy) bool {
	return s.hasTestOf(o) && includes(s.Constraints, o.Constraints)
}

// contradicts reports whether s requires a feature to be both enabled and disabled.
func (s strategy) contradicts() bool {
	return slices.ContainsFunc(s.needs, func(d dependency) bool {
		return includes(s.needs, []dependency{{Feature: d.Feature, Enabled: !d.Enabled}})
	})
}

// and returns the cross product of two audiences. Afford limits its size.
func (t *translator) and(left, right audience) (both audience) {
	for _, l := range left {
		for _, r := range right {
			if !t.Charge(1 + l.size() + r.size()) {
				return nil
			}
			s := l
			if l.Name == "" {
				s = r
			} else if !l.hasTestOf(r) {
				t.Reject("an Unleash strategy has one percentage rollout at most")
			}
			s.Constraints, s.needs = union(l.Constraints, r.Constraints), union(l.needs, r.needs)
			if !s.contradicts() {
				both = append(both, s)
			}
		}
	}
	return both
}

// size returns the cost of copying s. Values are shared until they are encoded, so they count for little.
func (s strategy) size() (n int) {
	for _, c := range s.Constraints {
		n += 1 + len(c.Values)/16
	}
	return n
}

// join returns the conjunction of parts if all is true, and otherwise their disjunction.
func (t *translator) join(all bool, parts ...audience) audience {
	if !all {
		return slices.Concat(parts...)
	}
	joined := allUsers()
	for _, part := range parts {
		joined = t.and(joined, part)
	}
	return joined
}

// anyOf returns an audience that matches if any constraint does or, if want is false, if none does.
func anyOf(want bool, constraints []constraint) (a audience) {
	var none strategy
	for _, c := range constraints {
		a = append(a, strategy{Constraints: []constraint{c}})
		c.Inverted = c.Operator != "IN"
		if !c.Inverted {
			c.Operator = "NOT_IN"
		}
		none.Constraints = append(none.Constraints, c)
	}
	if want {
		return a
	}
	return audience{none}
}
