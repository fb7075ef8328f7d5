package operator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	kubejson "k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/internal/system/kube"
)

var resource = schema.GroupVersionResource{Group: "hoistflags.github.io", Version: "v1", Resource: "flagsets"}

var eventResource = schema.GroupVersionResource{Version: "v1", Resource: "events"}

// finalizer keeps a deleted FlagSet until its flags are deleted too.
const finalizer = "hoistflags.github.io/prune"

// store reads and writes FlagSets in Kubernetes.
type store struct {
	api       dynamic.NamespaceableResourceInterface
	events    dynamic.NamespaceableResourceInterface
	discovery dynamic.ResourceInterface // the path /apis/GROUP, under which each version has its discovery document
	namespace string                    // empty for all namespaces
	timeout   time.Duration             // per request
}

// list returns all FlagSets, oldest first, and the resource version from which to watch.
func (s store) list(ctx context.Context) (sets []*flagSet, version string, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	list, err := s.api.Namespace(s.namespace).List(ctx, metav1.ListOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return nil, "", failure.New("kubectl apply -f deploy/kubernetes/flagset-crd.yaml",
			"the FlagSet CRD is not installed in this Kubernetes cluster")
	case apierrors.IsForbidden(err):
		return nil, "", failure.New("grant the RBAC rules of deploy/kubernetes/operator.yaml, as a ClusterRole for --all-namespaces",
			"%v", err)
	case err != nil:
		return nil, "", failure.New("kubectl get flagsets", "cannot list FlagSets: %v", err)
	}
	for _, item := range list.Items {
		set, err := decode(&item)
		if err != nil {
			return nil, "", fmt.Errorf("cannot read FlagSet %s/%s: %w", item.GetNamespace(), item.GetName(), err)
		}
		sets = append(sets, set)
	}
	slices.SortStableFunc(sets, func(a, b *flagSet) int { return a.CreationTimestamp.Compare(b.CreationTimestamp.Time) })
	return sets, list.GetResourceVersion(), nil
}

func decode(item runtime.Object) (*flagSet, error) {
	data, err := json.Marshal(item)
	if err != nil {
		return nil, err
	}
	set := &flagSet{}
	return set, kubejson.Unmarshal(data, set) // preserves large integers
}

// errWatchEnded means that the API server closed a watch or no longer has its resource version. Both are routine: list again.
var errWatchEnded = errors.New("the watch ended")

// awaitEdit returns nil when a FlagSet is created, edited or deleted after a version of the list, and an error when ctx or the watch ends
// first. It ignores status updates, or the operator would wake itself.
func (s store) awaitEdit(ctx context.Context, version string) (err error) {
	defer func() {
		if apierrors.IsResourceExpired(err) || apierrors.IsGone(err) {
			err = errWatchEnded
		}
	}()
	events, err := s.api.Namespace(s.namespace).Watch(ctx, metav1.ListOptions{ResourceVersion: version})
	if err != nil {
		return err
	}
	defer events.Stop()
	for event := range events.ResultChan() {
		if event.Type == watch.Error {
			return apierrors.FromObject(event.Object)
		}
		set, err := decode(event.Object)
		if err != nil {
			return err
		}
		if event.Type == watch.Deleted || set.Generation != set.Status.ObservedGeneration {
			return nil
		}
	}
	return errWatchEnded
}

// setFinalizer adds or removes the finalizer. Other controllers share the list, so the write is conditional on the resource version.
func (s store) setFinalizer(ctx context.Context, set *flagSet, present bool) error {
	if slices.Contains(set.Finalizers, finalizer) == present {
		return nil
	}
	list := slices.DeleteFunc(append([]string{}, set.Finalizers...), func(name string) bool { return name == finalizer })
	if present {
		list = append(list, finalizer)
	}
	return s.patch(ctx, set, []operation{
		{"replace", "/metadata/resourceVersion", set.ResourceVersion},
		{"add", "/metadata/finalizers", list},
	})
}

// saveStatus succeeds even if the spec was edited meanwhile, because the record of what was written to hoist must not be lost.
func (s store) saveStatus(ctx context.Context, set *flagSet) error {
	return s.patch(ctx, set, []operation{{"test", "/metadata/uid", set.UID}, {"add", "/status", set.Status}}, "status")
}

// createWarningEvent creates an event that "kubectl describe flagset" shows. dryRun is as in metav1.CreateOptions.
func (s store) createWarningEvent(ctx context.Context, set *flagSet, reason, message string, dryRun ...string) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	now := time.Now().UTC().Format(time.RFC3339)
	_, err := s.events.Namespace(set.Namespace).Create(ctx, &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "v1", "kind": "Event", "metadata": map[string]any{"generateName": "flagset-"},
		"involvedObject": map[string]any{
			"apiVersion": resource.GroupVersion().String(), "kind": "FlagSet",
			"namespace": set.Namespace, "name": set.Name, "uid": string(set.UID),
		},
		"type": "Warning", "reason": reason, "message": message, "source": map[string]any{"component": "hoist-operator"},
		"firstTimestamp": now, "lastTimestamp": now, "count": int64(1),
	}}, metav1.CreateOptions{FieldManager: kube.FieldManager, DryRun: dryRun})
	return err
}

// operation is one step of a JSON patch.
type operation struct {
	Op    string `json:"op"`
	Path  string `json:"path"`
	Value any    `json:"value"`
}

func (s store) patch(ctx context.Context, set *flagSet, operations []operation, subresource ...string) error {
	data, err := json.Marshal(operations)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	_, err = s.api.Namespace(set.Namespace).Patch(ctx, set.Name, types.JSONPatchType, data,
		metav1.PatchOptions{FieldManager: kube.FieldManager}, subresource...)
	return err
}
