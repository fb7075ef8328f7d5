package clustercmd

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"path"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// clusterDebugCommand writes a partial archive if some servers or parts are unavailable. It records the cause in error.txt and fails.
func clusterDebugCommand(a *command.App) *cobra.Command {
	var all bool
	var seconds int
	c := &cobra.Command{
		Use:   "debug FILE",
		Short: "Collect diagnostic data into an archive",
		Long: `Collect diagnostic data for a support ticket into a .tar.gz archive: status, recent log lines, metrics, settings, the names and sizes of the
files in the data directory, and Go profiles. The archive contains no keys, tokens or flags. It does contain addresses and the names of
servers, environments and users. If FILE is -, the archive goes to standard output.`,
		Example: "  hoist cluster debug hoist-debug.tar.gz\n  hoist cluster debug hoist-debug.tar.gz --all --seconds 30",
		Args:    command.Takes("FILE"),
	}
	c.Flags().BoolVar(&all, "all", false, "collect from every server of the cluster, not only the one at --addr")
	c.Flags().IntVar(&seconds, "seconds", 5, "length of the CPU profile in seconds, 0 to 60")
	return clusterCommand(a, c, func(ctx context.Context, n *remote.Node, args []string) error {
		if seconds < 0 || seconds > 60 {
			return failure.Usage(c, "invalid --seconds %d: expected 0 to 60", seconds)
		}
		if err := command.RequireOneServer(c, n); err != nil && !all {
			return err
		}
		status, err := n.Cluster.Status(ctx, &hoistv1.ClusterStatusRequest{})
		if err != nil {
			return err
		}
		if n, err = n.Pinned(); err != nil { // the results are filed under this server's name
			return err
		}
		members := []*hoistv1.Member{{Id: status.GetNodeId(), Name: status.GetNodeName(), ApiAddr: n.Addr}}
		if all {
			members = status.GetMembers()
		}
		ctx, cancel := context.WithTimeout(ctx, a.Timeout+time.Duration(seconds)*time.Second)
		defer cancel()
		defer a.Progress("collecting diagnostics")()
		found := make([]*debugBundle, len(members))
		var collectors sync.WaitGroup
		for i, m := range members {
			collectors.Go(func() { found[i] = collectBundle(ctx, n, m, m.GetId() == status.GetNodeId(), seconds) })
		}
		collectors.Wait()
		var file bytes.Buffer
		if err := writeBundles(&file, found); err != nil {
			return err
		}
		var missing []error
		for _, f := range found {
			if f.err != nil {
				missing = append(missing, fmt.Errorf("%s: %w", f.server, f.err))
			}
		}
		err = writeOutputFile(a, args[0], file.Bytes(), "the data of %d of %d servers", len(found)-len(missing), len(found))
		if err != nil {
			return failure.New("another path for FILE", "cannot write the archive: %v", err)
		}
		return errors.Join(missing...)
	})
}

// debugBundle holds the files collected from one server.
type debugBundle struct {
	server string
	files  map[string][]byte
	names  []string // in order of arrival
	err    error    // why the bundle is incomplete
}

func (b *debugBundle) add(name string, data []byte) {
	b.names, b.files[name] = append(b.names, name), data
}

// collectBundle fetches the status, metrics and debug bundle of one server. connected means that n already addresses it. Any other server's
// identity is checked first, because its advertised address may reach a different server from here.
func collectBundle(ctx context.Context, n *remote.Node, m *hoistv1.Member, members bool, seconds int) *debugBundle {
	c := &debugBundle{server: cmp.Or(m.GetName(), m.GetId()), files: map[string][]byte{}}
	if !members {
		_, c.err = remote.FetchMemberStatus(ctx, n.Target, m)
		if c.err != nil {
			return c
		}
		target := n.Target
		target.Addr = m.GetApiAddr()
		n, c.err = remote.Dial(target)
		if c.err != nil {
			return c
		}
	}
	status, err := n.Cluster.Status(ctx, &hoistv1.ClusterStatusRequest{})
	if err == nil {
		c.add("status.json", []byte(protojson.Format(status)))
	}
	metrics, failed := fetchMetrics(ctx, n)
	c.add("metrics.txt", metrics)
	c.err = errors.Join(err, failed, c.fetchFiles(ctx, n, seconds))
	return c
}

// fetchMetrics reads a server's Prometheus endpoint.
func fetchMetrics(ctx context.Context, n *remote.Node) ([]byte, error) {
	response, err := n.Get(ctx, "/metrics")
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }() // the body is fully read or has already failed
	text, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("metrics: the server returned %s", response.Status)
	}
	return text, err
}

// fetchFiles downloads a server's debug archive and adds its files to b.
func (b *debugBundle) fetchFiles(ctx context.Context, n *remote.Node, seconds int) error {
	response, err := n.Get(ctx, fmt.Sprintf("/debug/bundle?seconds=%d", seconds))
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // the body is fully read or has already failed
	if response.StatusCode != http.StatusOK {
		message, _ := io.ReadAll(io.LimitReader(response.Body, 1<<10)) // a partial message is still useful
		if response.StatusCode == http.StatusNotFound {
			return errors.New("the server's release does not support this command")
		}
		return fmt.Errorf("%s: %s", response.Status, bytes.TrimSpace(message))
	}
	decompressed, err := gzip.NewReader(response.Body)
	if err != nil {
		return err
	}
	for archive := tar.NewReader(decompressed); ; {
		head, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		data, err := io.ReadAll(archive)
		if err != nil {
			return err
		}
		b.add(path.Base(head.Name), data)
	}
}

// writeBundles writes an archive with one folder per server.
func writeBundles(w io.Writer, all []*debugBundle) error {
	zip := gzip.NewWriter(w)
	archive := tar.NewWriter(zip)
	for _, c := range all {
		if c.err != nil {
			c.add("error.txt", []byte(c.err.Error()+"\n"))
		}
		for _, name := range c.names {
			data := c.files[name]
			head := &tar.Header{
				Name:    path.Join("hoist-debug", path.Base("/"+c.server), name),
				Mode:    0o600,
				Size:    int64(len(data)),
				ModTime: time.Now(),
			}
			if err := archive.WriteHeader(head); err != nil {
				return err
			}
			if _, err := archive.Write(data); err != nil {
				return err
			}
		}
	}
	return errors.Join(archive.Close(), zip.Close())
}
