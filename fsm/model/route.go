package model

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/evaluator/message"
)

// RoutePlan defines a traffic split that proxies apply: each user's requests go to the service version that a flag assigns.
type RoutePlan struct {
	Key string `json:"key"`
	// Key of the flag whose percentages the proxies apply.
	Flag string `json:"flag"`
	User string `json:"user"` // Where a request identifies its user: a header such as X-User, or cookie:NAME.
	// Maps variants to backends of the proxy. Each variant that the flag's `default` serves needs an entry.
	Targets []RouteTarget `json:"targets"`
	// Send requests with a given header or cookie to a fixed variant, regardless of the percentages. They apply only while the flag is on,
	// and the first matching entry is used.
	Matches []RouteMatch `json:"matches,omitempty"`
}

// RouteMatch assigns a variant to requests with a given header or cookie value, regardless of the split.
type RouteMatch struct {
	// The part of the request to test: a header such as X-Canary, or cookie:NAME.
	On string `json:"on"`
	// The exact value that the header or cookie must have.
	Value string `json:"value"`
	// Variant whose backend receives the matching requests. It must be listed in the route's `targets`.
	Variant string `json:"variant"`
}

// RouteTarget maps a variant to a destination in the proxy, such as an HAProxy backend or an nginx upstream.
type RouteTarget struct {
	Variant string `json:"variant"`
	Target  string `json:"target"` // Name in the proxy, such as an HAProxy backend or an nginx upstream.
}

// Route is a route definition with the status of its proxies. It is immutable once it is stored.
type Route struct {
	RoutePlan
	UpdatedBy Actor         `json:"updatedBy"`
	UpdatedAt int64         `json:"updatedAt"`         // leader time, unix ms
	Revision  uint64        `json:"revision"`          // of the last change by an operator; proxy reports do not change it
	Outputs   []RouteOutput `json:"outputs,omitempty"` // sorted by name

	// Fallbacks lists in order the targets that a kill or a disable uses at a proxy that lacks the off variant's target. It is not stored:
	// servers derive it for edges.
	Fallbacks []string `json:"-"`
}

// RouteOutput is the status of a route at one proxy, as reported by the proxy's edge.
type RouteOutput struct {
	Name     string       `json:"name"`
	Kind     string       `json:"kind"`
	Revision uint64       `json:"revision"`          // the revision whose split is in effect at the proxy
	Shares   []RouteShare `json:"shares,omitempty"`  // percentages read back from the proxy
	Problem  string       `json:"problem,omitempty"` // why a newer split is not in effect
	Note     string       `json:"note,omitempty"`    // how the proxy's routing differs from the flag
	At       int64        `json:"at,omitzero"`       // when it was reported

	Stickiness string        `json:"keeps,omitempty"`  // KeepsUsers, KeepsSessions or KeepsShare; empty if unknown
	Traffic    *RouteTraffic `json:"traffic,omitzero"` // set only while a rollout uses it, and if the proxy has counters

	// HasTarget reports for each target of the route whether the proxy has it. A target is absent if the edge cannot tell.
	HasTarget map[string]bool `json:"hasTarget,omitempty"`
}

// How closely a proxy preserves the assignments of a split.
const (
	KeepsUsers    = "people"   // every user gets the same variant as in the SDKs
	KeepsSessions = "sessions" // the proxy assigns each session randomly, and the assignment is sticky
	KeepsShare    = "share"    // the percentages are correct, but not the assignment of users
)

// RouteShare is the percentage of users that a target gets.
type RouteShare struct {
	Target string `json:"target"`
	// Percentage of the traffic that the target receives.
	Share Percent `json:"share"`
}

const (
	userCookie     = "cookie:"
	maxTargets     = 20
	maxMatches     = 20
	maxRouteReport = 512 // bytes of a problem
)

// Check validates the route definition in isolation.
func (p *RoutePlan) Check() evaluator.Problems {
	problems := slices.Concat(CheckKey("/key", p.Key), CheckKey("/flag", p.Flag))
	if !ValidKey(strings.TrimPrefix(p.User, userCookie)) {
		problems = append(problems, ProblemAt("/user", "route.user",
			"specify where a request identifies its user: a header such as X-User, or a cookie such as cookie:uid")...)
	}
	if len(p.Targets) == 0 || len(p.Targets) > maxTargets {
		problems = append(problems, problem("/targets", "route.targets", textf("a route has 1 to %d targets", maxTargets))...)
	}
	for i, t := range p.Targets {
		at := fmt.Sprintf("/targets/%d", i)
		problems = append(problems, CheckKey(at+"/variant", t.Variant)...)
		problems = append(problems, CheckKey(at+"/target", t.Target)...)
		if slices.ContainsFunc(p.Targets[:i], func(o RouteTarget) bool { return o.Variant == t.Variant }) {
			problems = append(problems, problem(at+"/variant", "route.twice", textf("variant %q is named twice", t.Variant))...)
		}
	}
	return append(problems, p.checkMatches()...)
}

// checkMatches allows only characters that mean the same in the configuration of every proxy.
func (p *RoutePlan) checkMatches() (problems evaluator.Problems) {
	if len(p.Matches) > maxMatches {
		return problem("/matches", "route.matches", textf("a route has at most %d matches", maxMatches))
	}
	for i, m := range p.Matches {
		reject := func(field string, words message.Text) {
			problems = append(problems, problem(fmt.Sprintf("/matches/%d/%s", i, field), "route.match", words)...)
		}
		switch {
		case !ValidKey(strings.TrimPrefix(m.On, userCookie)):
			reject("on", textf("name a header such as X-Canary, or a cookie such as cookie:beta"))
		case !ValidKey(m.Value):
			reject("value", textf("a value has 1 to 128 letters, digits, dots, hyphens and underscores, the first a letter or digit"))
		case !slices.ContainsFunc(p.Targets, func(t RouteTarget) bool { return t.Variant == m.Variant }):
			reject("variant", textf("the route has no target for variant %q; give it one", m.Variant))
		case slices.ContainsFunc(p.Matches[:i], func(o RouteMatch) bool { return o.On == m.On && o.Value == m.Value }):
			reject("value", textf("%s=%s is matched twice; remove one", m.On, m.Value))
		}
	}
	return problems
}

// Check validates a proxy's status report.
func (o *RouteOutput) Check(at string) evaluator.Problems {
	problems := slices.Concat(CheckKey(at+"/name", o.Name), CheckKey(at+"/kind", o.Kind),
		CheckText(at+"/problem", o.Problem, maxRouteReport), CheckText(at+"/note", o.Note, maxRouteReport))
	if len(o.Shares) > maxTargets {
		problems = append(problems, problem(at+"/shares", "route.targets", textf("at most %d", maxTargets))...)
	}
	for i, s := range o.Shares {
		problems = append(problems, CheckKey(fmt.Sprintf("%s/shares/%d/target", at, i), s.Target)...)
	}
	if len(o.HasTarget) > maxTargets {
		problems = append(problems, problem(at+"/hasTarget", "route.targets", textf("at most %d", maxTargets))...)
	}
	for _, target := range slices.Sorted(maps.Keys(o.HasTarget)) {
		problems = append(problems, CheckKey(at+"/hasTarget", target)...)
	}
	if o.Stickiness != "" {
		problems = append(problems, CheckKey(at+"/keeps", o.Stickiness)...)
	}
	if o.Traffic != nil {
		problems = append(problems, o.Traffic.check(at+"/traffic")...)
	}
	return problems
}

// Target returns the target of a variant, or the first target if the variant is not listed.
func (p *RoutePlan) Target(variant string) string {
	for _, t := range p.Targets {
		if t.Variant == variant {
			return t.Target
		}
	}
	return p.Targets[0].Target
}

// Lacks returns why the proxy has not applied the split of revision since, or "" if it has.
func (o *RouteOutput) Lacks(since uint64) string {
	switch {
	case o.Problem != "":
		return o.Problem
	case o.Revision < since:
		return fmt.Sprintf("it has reported revision %d, and the split is of revision %d; is its edge running?", o.Revision, since)
	}
	return ""
}

// Same reports whether two reports are equal except for their time.
func (o *RouteOutput) Same(other RouteOutput) bool {
	return o.Name == other.Name && o.Kind == other.Kind && o.Revision == other.Revision &&
		o.Problem == other.Problem && o.Note == other.Note && maps.Equal(o.HasTarget, other.HasTarget) &&
		o.Stickiness == other.Stickiness && slices.Equal(o.Shares, other.Shares) && o.Traffic.equal(other.Traffic)
}

// Output returns the index of the named output. If it has not reported, ok is false and at is its insertion point.
func (r *Route) Output(name string) (at int, ok bool) {
	return slices.BinarySearchFunc(r.Outputs, name, func(o RouteOutput, name string) int { return strings.Compare(o.Name, name) })
}
