package clustercmd

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/internal/system/certificate"
)

// Certificate returns the "hoist certificate" command.
func Certificate(a *command.App) *cobra.Command {
	var dir string
	var client, folders bool
	c := &cobra.Command{
		Use:   "create NAME[,NAME...]...",
		Short: "Create TLS certificates for a cluster, and a CA that signs them",
		Long: `Create a certificate and a key for each server. Each argument lists the host names and IP addresses of one server, separated by commas;
localhost is always included. A CA (ca.pem, ca.key) is created in the same folder, or reused if it exists. Existing files are never
overwritten: to renew a certificate, move the old files away first.

Each server needs its certificate and key, and clients need ca.pem. Store ca.key elsewhere: it allows impersonating any server.`,
		Example: `  hoist certificate create 10.0.0.1 10.0.0.2 10.0.0.3
  hoist certificate create flags-1.example.com,10.0.0.1 --dir /etc/hoist/tls
  hoist certificate create --client checkout-service`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return failure.Usage(cmd, "NAME is missing: specify the host names or IP addresses of a server")
			}
			return nil
		},
		RunE: func(_ *cobra.Command, args []string) error {
			var holders []certificate.Subject
			for _, names := range args {
				holders = append(holders, certificate.Subject{Names: input.SplitList(names), Client: client, HasFolder: folders})
			}
			ca, label := filepath.Join(dir, certificate.CACertFile), "CA"
			if _, err := os.Stat(ca); errors.Is(err, fs.ErrNotExist) {
				label = "new CA"
			}
			created, err := certificate.Make(dir, holders...)
			switch {
			case errors.Is(err, fs.ErrExist):
				return failure.New("move the old certificate and its key away, and keep ca.pem and ca.key",
					"existing files are not overwritten: %v", err)
			case err != nil:
				return failure.New("another --dir or NAME", "%v", err)
			}
			a.Print("%-12s %s\n", label, ca)
			for _, files := range created {
				a.Print("certificate  %s, key %s\n", files.Cert, files.Key)
			}
			return nil
		},
	}
	c.Flags().StringVar(&dir, "dir", "./certificates", "output folder; a new folder is readable only by you")
	c.Flags().BoolVar(&client, "client", false, "create client certificates, for servers that require mutual TLS (tls_client_ca_file)")
	c.Flags().BoolVar(&folders, "folders", false, "write each certificate and its key into a subfolder of its own, with a copy of ca.pem")
	return command.Noun("certificate", "Create TLS certificates for servers and clients",
		"  hoist certificate create 10.0.0.1 10.0.0.2 10.0.0.3", nil, c)
}
