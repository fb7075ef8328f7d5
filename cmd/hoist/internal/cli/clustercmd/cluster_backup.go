package clustercmd

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// clusterBackupCommand validates the backup as a restore would, and only then writes FILE.
func clusterBackupCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "backup FILE", Short: "Back up the state of a cluster to a file",
		Long: `Write the state and the audit and rollout archives of a server to a file. It prefers a current server, but needs no leader.
The first line of the file is a JSON manifest: cluster ID, epoch, revision, cluster version, age of the state, and the SHA-256 of the rest.
A backup contains all data, including token hashes, so protect it like a password file.

If FILE is -, the backup goes to standard output and the messages to standard error. The printed checksum is that of the whole file.`,
		Example: `  hoist cluster backup hoist-backup.bin
  hoist cluster backup hoist-backup.bin --addr https://10.0.0.2:7700
  hoist cluster backup - | gzip > hoist-backup.bin.gz`,
		Args: command.Takes("FILE"),
	}
	return backupTransferCommand(a, c, func(ctx context.Context, n *remote.Node, args []string) error {
		ctx, cancel := context.WithTimeout(ctx, a.Timeout) // streams have no default timeout
		defer cancel()
		view, err := n.FindCurrentServer(ctx)
		if err != nil { // a backup does not need the status, and the download reports an error that concerns it too
			view = remote.ClusterView{Node: n}
		}
		warnOfBypass(a, view)
		defer a.Progress("downloading the backup")()
		file, m, err := downloadCurrentBackup(ctx, view, &hoistv1.BackupRequest{}, cluster.CheckBackup)
		if err != nil {
			return err
		}
		digest := sha256.Sum256(file)
		err = writeOutputFile(a, args[0], file, "revision %d of epoch %s, %s old when %s wrote it\nsha256 %s",
			m.Revision, m.Epoch, ageText(m.AgeMS), m.Node, hex.EncodeToString(digest[:]))
		if err != nil {
			return failure.New("another path for FILE", "cannot write the backup: %v", err)
		}
		warnOfArchives(a, m)
		view.Node.ReportAge(time.Duration(m.AgeMS) * time.Millisecond)
		return nil
	})
}

// warnOfArchives warns if a backup lacks audit events or rollout history that its server had.
func warnOfArchives(a *command.App, m cluster.Manifest) {
	if m.ArchiveError != "" {
		a.Notef("warning: the backup contains the whole state, but not all audit events and rollout history: %s", m.ArchiveError)
	}
}

// transferTimeout is the default of --timeout for commands that transfer a backup.
const transferTimeout = time.Minute

// backupTransferCommand is clusterCommand with transferTimeout as the default timeout.
func backupTransferCommand(
	a *command.App, c *cobra.Command, call func(ctx context.Context, n *remote.Node, args []string) error,
) *cobra.Command {
	c = clusterCommand(a, c, call)
	c.Flags().Lookup("timeout").DefValue = duration.Format(transferTimeout)
	inner := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if !cmd.Flags().Changed("timeout") {
			a.Timeout = transferTimeout // all commands share the variable, so the flag cannot hold this default
		}
		return inner(cmd, args)
	}
	return c
}

// downloadCurrentBackup fetches a backup and validates it with read. An HTTP load balancer chooses a server for each request, so a stale
// backup is fetched again if a current server exists.
func downloadCurrentBackup(
	ctx context.Context, view remote.ClusterView, request *hoistv1.BackupRequest, read func([]byte) (cluster.Manifest, error),
) (file []byte, m cluster.Manifest, err error) {
	const attempts = 8
	for range attempts {
		file, err = downloadBackup(ctx, view.Node, request)
		if err != nil {
			return nil, m, err
		}
		m, err = read(file)
		if err != nil {
			return nil, m, fmt.Errorf("the downloaded backup is invalid: %w", err)
		}
		if m.AgeMS <= remote.StaleAfter.Milliseconds() || !view.IsCurrent() {
			break
		}
		view.Node.NextServer()
	}
	return file, m, nil
}

// downloadBackup fetches a backup from the first available server.
func downloadBackup(ctx context.Context, n *remote.Node, request *hoistv1.BackupRequest) ([]byte, error) {
	var file bytes.Buffer
	err := n.OnAnyServer(ctx, func(ctx context.Context) error {
		stream, err := n.Backups.Backup(ctx, request)
		if err != nil {
			return err
		}
		defer func() { _ = stream.Close() }() // the stream is fully read or has already failed
		for file.Reset(); stream.Receive(); {
			file.Write(stream.Msg().GetPart())
		}
		return stream.Err()
	})
	return file.Bytes(), err
}
