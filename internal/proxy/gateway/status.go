package gateway

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// parentRef refers to a gateway, or to some of its listeners.
type parentRef struct {
	Kind, Namespace, Name, SectionName string
	Port                               int32
}

// parentStatus is an entry of status.parents. Controllers may leave entries behind for a former gateway, listener or controller, and
// never update them again.
type parentStatus struct {
	ParentRef  parentRef
	Conditions []metav1.Condition
}

// checkAccepted returns an error unless every gateway in parentRefs has accepted the stored weights. The notes describe problems that
// do not affect the backends in changes.
func (h *httpRoute) checkAccepted(changes []change) (notes []string, err error) {
	if len(h.Status.Parents) == 0 || len(h.Spec.ParentRefs) == 0 {
		return nil, fmt.Errorf("no gateway has accepted HTTPRoute %s; check its parentRefs", h.Metadata.Name)
	}
	for _, ref := range h.Spec.ParentRefs {
		conditions := h.conditionsFor(ref)
		if len(conditions) == 0 {
			return nil, fmt.Errorf("gateway %s has not accepted HTTPRoute %s; check that it exists, or remove it from parentRefs",
				ref.Name, h.Metadata.Name)
		}
		for _, c := range conditions {
			switch {
			case c.Type != "Accepted" && c.Type != "ResolvedRefs":
			case c.ObservedGeneration != 0 && c.ObservedGeneration < h.Metadata.Generation:
				return nil, fmt.Errorf("gateway %s has not accepted the new weights yet", ref.Name)
			case c.Status == metav1.ConditionTrue:
			case c.Type == "ResolvedRefs" && h.namesOnlyUnusedBackends(c.Message, changes):
				notes = append(notes,
					fmt.Sprintf("gateway %s reports %s for a backend that this split does not use: %s", ref.Name, c.Reason, c.Message))
			default:
				return nil, fmt.Errorf("gateway %s reports %s: %s", ref.Name, c.Reason, c.Message)
			}
		}
	}
	return slices.Compact(notes), nil
}

// conditionsFor returns the conditions of the most recently updated status entries for ref.
func (h *httpRoute) conditionsFor(ref parentRef) (conditions []metav1.Condition) {
	newest := int64(0)
	for _, status := range h.Status.Parents {
		accepted := meta.FindStatusCondition(status.Conditions, "Accepted")
		if accepted == nil || accepted.ObservedGeneration < newest || !ref.overlaps(status.ParentRef, h.Metadata.Namespace) {
			continue
		}
		if accepted.ObservedGeneration > newest {
			newest, conditions = accepted.ObservedGeneration, nil
		}
		conditions = append(conditions, status.Conditions...)
	}
	return conditions
}

// overlaps reports whether both references can mean the same listener. Some controllers fill in the namespace, and some report once for
// all listeners.
func (r parentRef) overlaps(other parentRef, namespace string) bool {
	return r.Name == other.Name && cmp.Or(r.Kind, "Gateway") == cmp.Or(other.Kind, "Gateway") &&
		cmp.Or(r.Namespace, namespace) == cmp.Or(other.Namespace, namespace) &&
		(r.SectionName == other.SectionName || r.SectionName == "" || other.SectionName == "") &&
		(r.Port == other.Port || r.Port == 0 || other.Port == 0)
}

// word matches a word that could be a Kubernetes name, and the punctuation before it that marks it as one.
var word = regexp.MustCompile(`(["'/(]?)([a-z0-9][a-z0-9-]*)`)

// namesOnlyUnusedBackends reports whether a ResolvedRefs message is about backends that get no requests from the split. The condition
// covers the whole HTTPRoute and only its free-form message identifies the backend, so a message that names none returns false.
func (h *httpRoute) namesOnlyUnusedBackends(message string, changes []change) (unused bool) {
	for _, match := range word.FindAllStringSubmatch(message, -1) {
		marked, name := match[1] != "", match[2]
		if slices.ContainsFunc(changes, func(c change) bool { return c.Name == name && c.to > 0 }) {
			return false
		}
		for _, r := range h.Spec.Rules {
			unused = unused || marked && slices.ContainsFunc(r.BackendRefs, func(b backend) bool { return b.Name == name })
		}
	}
	return unused
}
