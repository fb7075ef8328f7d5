package clustercmd

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func notificationReencryptCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use:   "reencrypt",
		Short: "Encrypt the targets of all tenants with the first key of secrets_key_file",
		Args:  command.Takes(),
		Long: `Encrypt the URLs and secrets of all notification targets with the first key of secrets_key_file, so that older keys can be removed.
It requires an admin token created with --everywhere, and is safe to repeat. docs/operations/security.md describes key rotation.`,
		Example: "  hoist notification reencrypt",
	}
	w := command.WriteFlags(c, fsm.ReencryptNotificationTargets{})
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, _ []string) error {
		for {
			response, err := command.Send(ctx, a, w,
				func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.ReencryptNotificationTargetsResponse, error) {
					return n.Notifications.Reencrypt(ctx, &hoistv1.ReencryptNotificationTargetsRequest{Write: o})
				})
			if err != nil {
				return err
			}
			if response.GetRemaining() == 0 || w.DryRun {
				return reportReencryption(a, response)
			}
		}
	})
	return a.Printing(a.Remote(c), "table", "json", "yaml")
}

func reportReencryption(a *command.App, response *hoistv1.ReencryptNotificationTargetsResponse) error {
	undecryptable := response.GetUndecryptable()
	switch {
	case a.Output != "table":
		if err := a.ShowMessage(response); err != nil {
			return err
		}
	case response.GetReceipt().GetDryRun():
		a.Print("%s would be encrypted with key %s (dry run, nothing changed)\n",
			english.Plural(int(response.GetRemaining()), "notification target", ""), response.GetKeyId())
	case len(undecryptable) == 0:
		a.Print("all notification targets are encrypted with key %s\n", response.GetKeyId())
	}
	if len(undecryptable) > 0 {
		return failure.New("add their key to secrets_key_file, or set their URLs and secrets again with hoist notification update",
			"these notification targets cannot be decrypted, and were left unchanged: %s", strings.Join(undecryptable, ", "))
	}
	return nil
}

// checkNotifications reports failing notification targets, and servers that lack a key or disagree about it.
func (d *diagnosis) checkNotifications(ctx context.Context, n *remote.Node, production serverStatuses) {
	health, err := n.Notifications.Health(ctx, &hoistv1.NotificationHealthRequest{})
	if err != nil {
		d.add(cluster.SeverityWarning, "hoist notification list",
			"the notification targets were not checked: %s", failure.From(err).Message)
		return
	}
	d.checkReceivers(production, health)
	d.checkSecretsKeys(health)
	if failing := health.GetFailing(); len(failing) > 0 {
		tenant, key, _ := strings.Cut(failing[0], "/")
		d.add(cluster.SeverityWarning, "hoist notification get "+key+" --tenant "+tenant,
			"deliveries to %s fail, including %s",
			english.Plural(len(failing), "notification target", ""), strings.Join(failing[:min(len(failing), 5)], ", "))
	}
}

func (d *diagnosis) checkSecretsKeys(health *hoistv1.NotificationHealthResponse) {
	needed := slices.Sorted(maps.Keys(health.GetTargetsByKey()))
	var firstKeys, described, keyed, keyless []string
	before := len(d.findings)
	for _, server := range health.GetServers() {
		if server.GetError() != "" {
			if len(needed) > 0 {
				d.add(cluster.SeverityWarning, "repeat the check when it responds",
					"the secrets_key_file of %s was not checked: it %s", server.GetName(), server.GetError())
			}
			continue
		}
		first := append(slices.Clip(server.GetKeyIds()), "none")[0]
		firstKeys, described = append(firstKeys, first), append(described, server.GetName()+": "+first)
		if len(server.GetKeyIds()) == 0 {
			keyless = append(keyless, server.GetName())
		} else {
			keyed = append(keyed, server.GetName())
		}
		for _, id := range needed {
			if !slices.Contains(server.GetKeyIds(), id) {
				d.add(cluster.SeverityProblem,
					"add the key and send SIGHUP; if it is lost, set the URLs and secrets again with hoist notification update",
					"key %s is not in the secrets_key_file of %s: while it leads, nothing is delivered to %s",
					id, server.GetName(), english.Plural(int(health.GetTargetsByKey()[id]), "notification target", ""))
			}
		}
	}
	switch firstKeys = slices.Compact(firstKeys); {
	case len(keyless) > 0 && len(keyed) > 0:
		d.add(cluster.SeverityWarning,
			"copy the key file of "+keyed[0]+" (secrets_key_file, or secrets.key in its data_dir) to the same place there, and send SIGHUP",
			"%s: no secrets key, so notification targets cannot be added", strings.Join(keyless, ", "))
	case len(keyless) > 0 && len(needed) == 0:
		// Notification targets are optional, so this is no warning.
		d.add(cluster.SeverityOK, "",
			"no server has a secrets key; to add notification targets, give all the same secrets_key_file (openssl rand -hex 32)")
	case len(firstKeys) > 1:
		d.add(cluster.SeverityWarning, "give every server the same secrets_key_file and send SIGHUP",
			"the servers encrypt with different keys (%s)", strings.Join(described, ", "))
	case len(needed) == 0 || len(d.findings) > before:
	case !slices.Equal(needed, firstKeys):
		d.add(cluster.SeverityWarning, "hoist notification reencrypt", "some notification targets are still encrypted with an older key")
	default:
		d.add(cluster.SeverityOK, "", "every server has key %s, which encrypts all notification targets", needed[0])
	}
}
