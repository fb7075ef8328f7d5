// Package operator implements "hoist operator", which applies the FlagSet resources of a Kubernetes cluster as "hoist apply" applies files.
//
// It is a stateless client of both public APIs. Everything that a later pass needs is stored in the resource's status.
package operator

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/internal/system/kube"
)

// Command returns "hoist operator".
func Command(a *command.App) *cobra.Command {
	var kubeconfig, kubeContext, namespace string
	var allNamespaces bool
	var interval time.Duration
	c := &cobra.Command{
		Use:   "operator",
		Short: "Continuously apply the FlagSet resources of a Kubernetes cluster",
		Long: `Watch the FlagSet resources of a Kubernetes cluster and apply each as "hoist apply" would. The result is written to its status.
Manual edits are kept. If spec.keepDrift is false, they are overwritten and reported in events, except kills, rollouts and experiments.
In a protected environment the operator opens a change request, and applies it when it is approved.`,
		Example: "  hoist operator --namespace shop\n  hoist operator --all-namespaces --interval 5m",
		Args:    command.Takes(),
	}
	f := c.Flags()
	f.StringVar(&kubeconfig, "kubeconfig", "", "kubeconfig file (KUBECONFIG; default ~/.kube/config, or the service account of the pod)")
	f.StringVar(&kubeContext, "kube-context", "", "kubeconfig context (default: the current context)")
	f.StringVarP(&namespace, "namespace", "n", "", "namespace to watch (default: the namespace of the context or pod)")
	f.BoolVarP(&allNamespaces, "all-namespaces", "A", false, "watch every namespace")
	input.DurationFlag(f, &interval, "interval", 100*time.Millisecond, 30*time.Second, "how often to check for manual edits and approvals")
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
		if allNamespaces && namespace != "" {
			return failure.Usage(c, "--namespace and --all-namespaces are mutually exclusive")
		}
		cluster, err := kube.Connect(kubeconfig, kubeContext)
		if err != nil {
			return failure.New("--kubeconfig FILE", "%v", err)
		}
		if !allNamespaces {
			namespace = cmp.Or(namespace, cluster.Namespace)
		}
		o := &operator{
			store: store{
				api:       cluster.Resource(resource),
				events:    cluster.Resource(eventResource),
				discovery: cluster.Resource(schema.GroupVersionResource{Group: resource.Group}),
				namespace: namespace,
				timeout:   a.Timeout,
			},
			app:   a,
			hoist: n,
			log:   slog.New(slog.NewTextHandler(a.Stderr, nil)),
		}
		// Exit on a configuration error, so that it is noticed immediately. Later failures are retried.
		if _, _, err := o.store.list(ctx); err != nil {
			return err
		}
		o.log.Info("watching FlagSets", "kubernetes", cluster.Address, "namespace", cmp.Or(namespace, "all"), "hoist", n.Base)
		o.run(ctx, interval)
		if err := o.releaseDeletedNamespaces(context.WithoutCancel(ctx)); err != nil {
			o.log.Warn(
				"cannot release the FlagSets of deleted namespaces; if one stays in Terminating, remove their finalizers",
				"error",
				err,
			)
		}
		return nil
	})
	return a.Remote(c)
}
