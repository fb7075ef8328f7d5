package clustercmd

import (
	"context"
	"encoding/hex"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// clusterKeyringCommand rotates the gossip key, with the same steps and verbs as Consul. Every step applies to all servers and is
// idempotent.
func clusterKeyringCommand(a *command.App) *cobra.Command {
	const steps = `  openssl rand -hex 32 > new.key
  hoist cluster keyring install new.key
  hoist cluster keyring use new.key
  hoist cluster keyring remove old.key`
	list := &cobra.Command{
		Use:     "list",
		Short:   "List the IDs of the keys that each server accepts",
		Example: "  hoist cluster keyring list",
		Args:    command.Takes(),
	}
	return command.Noun("keyring", "Rotate the gossip key without downtime", steps, nil,
		keyringActionCommand(a, list, cluster.KeyList),
		keyringActionCommand(a,
			&cobra.Command{Use: "install FILE", Short: "Install an additional key on all servers", Args: command.Takes("FILE"),
				Example: "  hoist cluster keyring install new.key"}, cluster.KeyInstall),
		keyringActionCommand(a, &cobra.Command{
			Use:     "use FILE|ID",
			Short:   "Make all servers encrypt with an installed key",
			Args:    command.Takes("FILE"),
			Example: "  hoist cluster keyring use new.key",
		}, cluster.KeyUse),
		keyringActionCommand(a, &cobra.Command{
			Use:     "remove FILE|ID",
			Short:   "Remove a key from all servers; a server that has only this key can no longer join",
			Args:    command.Takes("FILE"),
			Example: "  hoist cluster keyring remove old.key",
		}, cluster.KeyRemove))
}

// keyringActionCommand makes c perform one keyring action and print each server's resulting keys.
func keyringActionCommand(a *command.App, c *cobra.Command, action string) *cobra.Command {
	return a.Printing(clusterCommand(a, c, func(ctx context.Context, n *remote.Node, args []string) error {
		request := &hoistv1.KeyringRequest{Action: action}
		if len(args) > 0 {
			var err error
			request.Key, err = keyArgument(args[0], action)
			if err != nil {
				return err
			}
		}
		response, err := n.Cluster.Keyring(ctx, request)
		if err != nil {
			return err
		}
		v := output.View{Header: []string{"SERVER", "ENCRYPTS WITH", "ALSO ACCEPTS"}, Message: response}
		for _, s := range response.GetServers() {
			row := []string{s.GetServer(), s.GetError(), ""}
			if keys := s.GetKeys(); s.GetError() == "" && len(keys) > 0 {
				row[1], row[2] = keys[0], strings.Join(keys[1:], ", ")
			}
			v.Names, v.Rows = append(v.Names, s.GetServer()), append(v.Rows, row)
		}
		return a.Show(v)
	}), output.ListFormats...)
}

// keyArgument reads a key from a file, which keeps it out of the shell history. It returns the key's ID unless the action needs the key
// itself.
func keyArgument(text, action string) (string, error) {
	data, err := os.ReadFile(text)
	if err != nil && action != cluster.KeyInstall && !strings.ContainsAny(text, "./\\") {
		return text, nil // an ID, as printed by list
	}
	if err != nil {
		return "", failure.New("openssl rand -hex 32 > new.key", "cannot read the key: %v", err)
	}
	key, err := input.GossipKey(data)
	if err != nil {
		return "", failure.New("another file; for a new key: openssl rand -hex 32 > new.key", "invalid key in %s: %v", text, err)
	}
	if action == cluster.KeyInstall {
		return hex.EncodeToString(key), nil
	}
	return cluster.KeyID(key), nil
}
