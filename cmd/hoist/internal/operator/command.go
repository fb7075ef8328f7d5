// Package operator is "hoist operator": it applies the FlagSet resources of a Kubernetes cluster, as "hoist apply" does with files.
//
// It is a client of both public APIs and remembers nothing: what a later pass has to know stands in the status of the resource.
package operator

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/transport/kube"
)

// Command is "hoist operator".
func Command(a *command.App) *cobra.Command {
	var kubeconfig, kubeContext, namespace string
	var everywhere bool
	var interval time.Duration
	c := &cobra.Command{
		Use: "operator", Short: "Apply the FlagSet resources of a Kubernetes cluster, and keep them applied",
		Long: `Watch the FlagSet resources of a Kubernetes cluster and apply each as "hoist apply" would. The result is written to its status.

Edits by hand are overwritten. Kills, rollouts and experiments stay. In a protected environment the operator opens a change request,
and applies it when it is approved.`,
		Example: "  hoist operator --namespace shop\n  hoist operator --all-namespaces --interval 5m", Args: command.Takes(),
	}
	f := c.Flags()
	f.StringVar(&kubeconfig, "kubeconfig", "", "kubeconfig file (KUBECONFIG; default ~/.kube/config, or the service account of the pod)")
	f.StringVar(&kubeContext, "kube-context", "", "context of the kubeconfig (default: its current one)")
	f.StringVarP(&namespace, "namespace", "n", "", "namespace to watch (default: that of the context or the pod)")
	f.BoolVarP(&everywhere, "all-namespaces", "A", false, "watch every namespace")
	input.DurationFlag(f, &interval, "interval", 100*time.Millisecond, 30*time.Second, "how often to look for edits by hand and for approvals")
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
		if everywhere && namespace != "" {
			return failure.Usage(c, "--namespace and --all-namespaces exclude each other")
		}
		cluster, err := kube.Connect(kubeconfig, kubeContext)
		if err != nil {
			return failure.New("--kubeconfig FILE", "%v", err)
		}
		if !everywhere {
			namespace = cmp.Or(namespace, cluster.Namespace)
		}
		o := &operator{
			store: store{api: cluster.Resource(resource), namespace: namespace, timeout: a.Timeout},
			app:   a, hoist: n, log: slog.New(slog.NewTextHandler(a.Stderr, nil)),
		}
		// A wrong setup ends the program, so that it shows at once. Later failures are waited out.
		if _, _, err := o.store.list(ctx); err != nil {
			return err
		}
		o.log.Info("watching FlagSets", "kubernetes", cluster.Address, "namespace", cmp.Or(namespace, "all"), "hoist", n.Base)
		o.run(ctx, interval)
		return nil
	})
	return a.Remote(c)
}
