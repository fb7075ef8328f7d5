package operator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/retry"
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
	return false, o.releaseWith(ctx, set, container)
}

// releaseDeletedNamespaces removes the finalizers in the namespaces that Kubernetes is deleting. The operator calls it when it is stopped:
// Kubernetes deletes the FlagSets of a namespace only after its pods are gone, so an operator in that namespace never sees their deletion.
func (o *operator) releaseDeletedNamespaces(ctx context.Context) error {
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		sets, _, failed := o.store.list(ctx)
		for _, set := range sets {
			if !slices.Contains(set.Finalizers, finalizer) {
				continue
			}
			isDeleted, err := o.store.isNamespaceDeleted(ctx, set)
			if isDeleted {
				err = o.releaseWith(ctx, set, "its namespace")
			}
			failed = errors.Join(failed, err)
		}
		return failed
	})
}

// releaseWith lets Kubernetes delete a FlagSet together with a container, without pruning.
func (o *operator) releaseWith(ctx context.Context, set *flagSet, container string) error {
	o.log.Info(set.String(), "message", "deleted with "+container+", so its flags and segments remain in hoist")
	return o.store.setFinalizer(ctx, set, false)
}

// deletedContainer returns "its CRD" or "its namespace" if Kubernetes is deleting that, and otherwise "".
func (s store) deletedContainer(ctx context.Context, set *flagSet) (string, error) {
	switch isDeleted, err := s.isCRDDeleted(ctx); {
	case err != nil:
		return "", fmt.Errorf("nothing is pruned, because the state of the CRD is unknown: %w", err)
	case isDeleted:
		return "its CRD", nil
	}
	switch isDeleted, err := s.isNamespaceDeleted(ctx, set); {
	case isDeleted:
		return "its namespace", nil
	case err != nil:
		return "", fmt.Errorf("nothing is pruned, because the state of the namespace is unknown; "+
			"grant the RBAC rules of deploy/kubernetes/operator.yaml, or set spec.prune to false: %w", err)
	}
	return "", nil
}

// isNamespaceDeleted tries to create an event in a dry run, because a namespace that is being deleted admits no new objects.
func (s store) isNamespaceDeleted(ctx context.Context, set *flagSet) (bool, error) {
	err := s.createWarningEvent(ctx, set, "Deleted", "the FlagSet is deleted", metav1.DryRunAll)
	if apierrors.HasStatusCause(err, "NamespaceTerminating") {
		return true, nil
	}
	return false, err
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
