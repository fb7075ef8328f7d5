package unleash

import (
	"reflect"
	"slices"
)

// audience is a condition in disjunctive normal form, the only form that Unleash has: one of the strategies must hold. An empty audience
// is nobody.
type audience []strategy

// everybody has one strategy that asks nothing.
func everybody() audience { return audience{{}} }

func constant(holds bool) audience {
	if holds {
		return everybody()
	}
	return nil
}

// strategy holds where its constraints, its dependencies and its own test do.
type strategy struct {
	Name        string       `json:"name"` // of its own test; empty until the end if it has none
	Parameters  parameters   `json:"parameters"`
	Constraints []constraint `json:"constraints,omitempty"`
	Variants    []variant    `json:"variants,omitempty"`
	needs       []dependency // they go out with the feature, so all its strategies must have the same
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

// union is a with the elements of b that it lacks.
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

// hasTestOf tells whether the own test of o adds nothing to that of s.
func (s strategy) hasTestOf(o strategy) bool {
	return o.Name == "" || s.Name == o.Name && reflect.DeepEqual(s.Parameters, o.Parameters)
}

// implies tells whether o holds wherever s does, dependencies apart.
func (s strategy) implies(o strategy) bool {
	return s.hasTestOf(o) && includes(s.Constraints, o.Constraints)
}

// contradicts tells whether s needs a feature both enabled and not.
func (s strategy) contradicts() bool {
	return slices.ContainsFunc(s.needs, func(d dependency) bool {
		return includes(s.needs, []dependency{{Feature: d.Feature, Enabled: !d.Enabled}})
	})
}

// and multiplies two audiences out, so its size is the product of theirs. Afford bounds that.
func (t *translator) and(left, right audience) (both audience) {
	for _, l := range left {
		for _, r := range right {
			if !t.Afford(1 + l.size() + r.size()) {
				return nil
			}
			s := l
			if l.Name == "" {
				s = r
			} else if !l.hasTestOf(r) {
				t.Refuse("an Unleash strategy has one percentage rollout at most")
			}
			if s.Constraints, s.needs = union(l.Constraints, r.Constraints), union(l.needs, r.needs); !s.contradicts() {
				both = append(both, s)
			}
		}
	}
	return both
}

// size is how much work a copy counts as. Values are shared until they are written, so they count little.
func (s strategy) size() (n int) {
	for _, c := range s.Constraints {
		n += 1 + len(c.Values)/16
	}
	return n
}

// join is all or any of the parts.
func (t *translator) join(all bool, parts ...audience) audience {
	if !all {
		return slices.Concat(parts...)
	}
	joined := everybody()
	for _, part := range parts {
		joined = t.and(joined, part)
	}
	return joined
}

// anyOf holds where one of the constraints does; with want false, where none does.
func anyOf(want bool, constraints []constraint) (a audience) {
	var none strategy
	for _, c := range constraints {
		a = append(a, strategy{Constraints: []constraint{c}})
		if c.Inverted = c.Operator != "IN"; !c.Inverted {
			c.Operator = "NOT_IN"
		}
		none.Constraints = append(none.Constraints, c)
	}
	if want {
		return a
	}
	return audience{none}
}
