package gateway

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/proxy"
)

const annotation = "hoistflags.github.io/split" // holds the split that was written last

// httpRoute holds the fields of an HTTPRoute that hoist reads. The API server has filled in their defaults.
type httpRoute struct {
	Metadata metav1.ObjectMeta
	Spec     struct {
		ParentRefs []parentRef
		Rules      []rule
	}
	Status struct{ Parents []parentStatus }

	maxWeight int64 // largest weight that hoist may write
}

type rule struct {
	BackendRefs        []backend
	SessionPersistence *struct{}
}

type backend struct {
	Group, Kind, Namespace, Name string
	Weight                       int64
}

// change is the desired weight of a backend, which may equal its current weight.
type change struct {
	backend
	rule, index int
	to          int64
}

// split returns the split that was written last, or nil if the annotation is missing or invalid.
func (h *httpRoute) split() *proxy.Split {
	split, _ := proxy.ParseJSON([]byte(h.Metadata.Annotations[annotation]))
	return split
}

// changes returns the desired weights for the rules that name at least two targets. A rule with one target, such as a header rule for
// testers, is left unchanged.
func (h *httpRoute) changes(split *proxy.Split) (all []change, err error) {
	weights, _ := scaleWeights(split.Weights(), h.maxWeight)
	for i, r := range h.Spec.Rules {
		var own []change
		for j, b := range r.BackendRefs {
			if weight, ok := weights[b.Name]; ok {
				own = append(own, change{backend: b, rule: i, index: j, to: weight})
			}
		}
		if len(own) < min(2, len(weights)) {
			continue
		}
		if err := r.fitWeights(split, own, h.maxWeight); err != nil {
			return nil, fmt.Errorf("HTTPRoute %s, rules[%d]: %w", h.Metadata.Name, i, err)
		}
		all = append(all, own...)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no rule of HTTPRoute %s has the backendRefs %s; add them",
			h.Metadata.Name, strings.Join(split.Targets, ", "))
	}
	return all, nil
}

// fitWeights rejects weights that would give the rule other percentages than the split. If the rule has a backend that is not a target,
// only a rollback is possible: one target gets the combined weight of all targets, which preserves that backend's percentage.
func (r rule) fitWeights(split *proxy.Split, own []change, maxWeight int64) error {
	shares, times, sum := split.Shares(), map[string]int{}, int64(0)
	for _, c := range own {
		times[c.Name]++
		sum += c.Weight
	}
	for _, s := range shares {
		if times[s.Target] != 1 {
			return fmt.Errorf("backendRefs name %s %d times; name it once", s.Target, times[s.Target])
		}
	}
	foreign := slices.IndexFunc(r.BackendRefs, func(b backend) bool { return b.Weight > 0 && times[b.Name] == 0 })
	if foreign < 0 {
		return nil
	}
	if len(shares) > 1 {
		return fmt.Errorf("backend %s is not a target of the route; remove it, or give it weight 0", r.BackendRefs[foreign].Name)
	}
	for i := range own {
		if own[i].to > 0 {
			own[i].to = min(sum, maxWeight)
		}
	}
	return nil
}

// patch returns a JSON patch that tests every value that it replaces, and that each backend is still at its index.
func (h *httpRoute) patch(split *proxy.Split, changes []change) ([]byte, error) {
	document, err := split.JSON()
	if err != nil {
		return nil, err
	}
	var operations []map[string]any
	do := func(op, path string, value any) {
		operations = append(operations, map[string]any{"op": op, "path": path, "value": value})
	}
	for _, c := range changes {
		at := fmt.Sprintf("/spec/rules/%d/backendRefs/%d", c.rule, c.index)
		do("test", at+"/name", c.Name)
		do("test", at+"/weight", c.Weight)
		do("replace", at+"/weight", c.to)
	}
	at := "/metadata/annotations/" + strings.ReplaceAll(annotation, "/", "~1")
	if old, ok := h.Metadata.Annotations[annotation]; ok {
		do("test", at, old)
	} else { // a patch cannot test that something is absent
		do("test", "/metadata/resourceVersion", h.Metadata.ResourceVersion)
	}
	if h.Metadata.Annotations == nil {
		do("add", "/metadata/annotations", struct{}{})
	}
	do("add", at, string(document))
	return json.Marshal(operations)
}

// state compares the weights with the split that was written last. manager is hoist's field manager name.
func (h *httpRoute) state(manager string) proxy.State {
	state := proxy.State{Split: h.split(), Stickiness: model.KeepsShare}
	if state.Split == nil {
		return state
	}
	changes, err := h.changes(state.Split)
	if err != nil {
		state.Problem = fmt.Errorf("edited by %s: %w", h.editor(manager), err)
		return state
	}
	edited := firstDisproportionate(changes)
	if edited >= 0 {
		state.Editor = h.editor(manager)
	}
	state.Rewrite = edited >= 0 || slices.ContainsFunc(changes, func(c change) bool { return c.Weight > h.maxWeight })
	shown := h.Spec.Rules[changes[max(edited, 0)].rule]
	var notes []string
	state.Shares = shown.shares()
	notes, state.Problem = h.checkAccepted(changes)
	if shown.SessionPersistence != nil {
		state.Stickiness = model.KeepsSessions
	}
	if len(state.Split.Matches) > 0 {
		notes = append(notes, "the route's matches are not applied; write them as rules of the HTTPRoute")
	}
	if _, rounded := scaleWeights(state.Split.Weights(), h.maxWeight); rounded {
		notes = append(notes, fmt.Sprintf("the percentages are rounded to fit max_weight %d", h.maxWeight))
	}
	state.Note = strings.Join(notes, "; ")
	return state
}

// shares returns the percentages of the rule's backends, the largest first.
func (r rule) shares() (shares []model.RouteShare) {
	sum := int64(0)
	for _, b := range r.BackendRefs {
		sum += b.Weight
	}
	for _, b := range r.BackendRefs {
		if b.Weight > 0 && model.ValidKey(b.Name) { // a report accepts only valid keys
			shares = append(shares, model.RouteShare{Target: b.Name, Share: model.Percent((b.Weight*int64(model.All) + sum/2) / sum)})
		}
	}
	slices.SortStableFunc(shares, func(a, b model.RouteShare) int { return cmp.Compare(b.Share, a.Share) })
	return shares
}

// editor returns the field manager that last changed the rules, and therefore owns the whole list.
func (h *httpRoute) editor(manager string) string {
	for _, m := range h.Metadata.ManagedFields {
		if fields, err := json.Marshal(m.FieldsV1); err == nil && m.Manager != manager && bytes.Contains(fields, []byte(`"f:rules"`)) {
			return m.Manager
		}
	}
	return "an unknown client"
}
