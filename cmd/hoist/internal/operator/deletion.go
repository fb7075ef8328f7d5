package operator

import (
	"context"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
)

// Kubernetes deletes FlagSets together with their CRD or their namespace, and such a FlagSet looks like one that a user has deleted. This
// file distinguishes them by requests that need no permission beyond the operator's namespace.

// deletionDelay is how long a deleted FlagSet waits before it is pruned. API servers learn from their caches that a CRD or a namespace is
// being deleted, and Kubernetes' namespace controller gives them the same time.
const deletionDelay = 5 * time.Second

// deletionTimes holds when this process first saw each deleted FlagSet.
type deletionTimes map[types.UID]time.Time

// update returns the times of the deleted FlagSets in a new list.
func (times deletionTimes) update(sets []*flagSet) deletionTimes {
	next := deletionTimes{}
	for _, set := range sets {
		if seenAt, ok := times[set.UID]; ok {
			next[set.UID] = seenAt
		} else if set.deleted() {
			next[set.UID] = time.Now()
		}
	}
	return next
}

// checkDeletion reports whether a deleted FlagSet may be pruned now. It releases one that Kubernetes deletes with its CRD or namespace.
func (o *operator) checkDeletion(ctx context.Context, set *flagSet) (mayPrune bool, err error) {
	isDue := time.Since(o.deletions[set.UID]) >= deletionDelay
	container, err := o.store.deletedContainer(ctx, set)
	if container == "" {
		return isDue && err == nil, err
	}
	o.log.Info(set.String(), "message", "deleted with "+container+", so its flags and segments remain in hoist")
	return false, o.store.setFinalizer(ctx, set, false)
}

// deletedContainer returns "its CRD" or "its namespace" if Kubernetes is deleting that, and otherwise "".
func (s store) deletedContainer(ctx context.Context, set *flagSet) (string, error) {
	switch isDeleted, err := s.isCRDDeleted(ctx); {
	case err != nil:
		return "", fmt.Errorf("nothing is pruned, because the state of the CRD is unknown: %w", err)
	case isDeleted:
		return "its CRD", nil
	}
	// A namespace that is being deleted admits no new objects.
	switch err := s.createWarningEvent(ctx, set, "Deleted", "the FlagSet is deleted", metav1.DryRunAll); {
	case apierrors.HasStatusCause(err, "NamespaceTerminating"):
		return "its namespace", nil
	case err != nil:
		return "", fmt.Errorf("nothing is pruned, because the state of the namespace is unknown; "+
			"grant the RBAC rules of deploy/kubernetes/operator.yaml, or set spec.prune to false: %w", err)
	}
	return "", nil
}

// isCRDDeleted reads the discovery document, in which a CRD that is being deleted lacks the verb create.
func (s store) isCRDDeleted(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	document, err := s.discovery.Get(ctx, resource.Version, metav1.GetOptions{})
	if err != nil {
		return false, err
	}
	var list metav1.APIResourceList
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(document.Object, &list); err != nil {
		return false, err
	}
	return !slices.ContainsFunc(list.APIResources, func(r metav1.APIResource) bool {
		return r.Name == resource.Resource && slices.Contains(r.Verbs, "create")
	}), nil
}
