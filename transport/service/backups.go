package service

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/clients"
)

// backupPart is the number of backup bytes per stream message.
const backupPart = 512 << 10

// BackupRestored is the result of a restore.
type BackupRestored struct {
	Revision   uint64 // revision of the backup
	Epoch      string // epoch of the backup
	DomainHash string
	Verified   []string // servers that confirmed the restored state
	Missing    []string // servers that did not respond in time
}

// backupService implements hoist.v1.BackupService.
type backupService struct {
	clusterService
	directory *clients.Directory
}

// OptionRestorer is a ClusterAdmin that supports the options of RestoreBackupRequest.
type OptionRestorer interface {
	RestoreWith(ctx context.Context, file []byte, options RestoreOptions) (BackupRestored, error)
}

// RestoreOptions are the options of RestoreBackupRequest.
type RestoreOptions struct {
	KeepKills       bool
	Freeze          bool
	KeepMitigations bool
}

// Backup streams a backup in chunks. The whole file is built first, so it is a consistent snapshot.
func (s backupService) Backup(_ context.Context, _ *hoistv1.BackupRequest, stream *connect.ServerStream[hoistv1.BackupResponse]) error {
	admin, err := s.admin()
	if err != nil {
		return err
	}
	file, err := admin.Backup()
	for err == nil && len(file) > 0 {
		part := file[:min(backupPart, len(file))]
		file = file[len(part):]
		err = stream.Send(&hoistv1.BackupResponse{Part: part})
	}
	return err
}

// Restore receives a backup in chunks and restores it once it is complete. An interrupted upload changes nothing.
func (s backupService) Restore(
	ctx context.Context, stream *connect.ClientStream[hoistv1.RestoreBackupRequest],
) (*hoistv1.RestoreBackupResponse, error) {
	admin, err := s.admin()
	if err != nil {
		return nil, err
	}
	var file []byte
	var options RestoreOptions
	for stream.Receive() {
		options.KeepKills, options.Freeze = options.KeepKills || stream.Msg().GetKeepKills(), options.Freeze || stream.Msg().GetFreeze()
		options.KeepMitigations = options.KeepMitigations || stream.Msg().GetKeepMitigations()
		if file = append(file, stream.Msg().GetPart()...); len(file) > admin.MaxBackup() {
			return nil, &model.Error{
				Kind:   model.KindMalformed,
				Op:     "restore",
				Detail: fmt.Sprintf("the backup exceeds the limit of %d bytes", admin.MaxBackup()),
			}
		}
	}
	if err := stream.Err(); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	if s.directory != nil && isOfOtherCluster(file, s.store.State().ClusterID()) {
		// The clients of that cluster have yet to connect. They can from the moment of the restore, which the response may trail.
		s.directory.MarkIncomplete()
		defer s.directory.MarkIncomplete()
	}
	done, err := restoreWith(ctx, admin, file, options)
	if err != nil {
		return nil, err
	}
	return &hoistv1.RestoreBackupResponse{BackupRevision: done.Revision, BackupEpoch: done.Epoch, DomainHash: done.DomainHash,
		Verified: done.Verified, Missing: done.Missing, Position: s.position(s.store.State())}, nil
}

func restoreWith(ctx context.Context, admin ClusterAdmin, file []byte, options RestoreOptions) (BackupRestored, error) {
	if options == (RestoreOptions{}) {
		return admin.Restore(ctx, file)
	}
	if restorer, ok := admin.(OptionRestorer); ok {
		return restorer.RestoreWith(ctx, file, options)
	}
	return BackupRestored{}, &model.Error{Kind: apierror.KindUnimplemented, Detail: "this server cannot keep kills or freeze in a restore"}
}

// isOfOtherCluster reports whether the manifest in the first line of a backup names another cluster.
func isOfOtherCluster(file []byte, clusterID string) bool {
	var manifest struct {
		ClusterID string `json:"cluster_id"`
	}
	line, _, _ := bytes.Cut(file, []byte("\n"))
	return json.Unmarshal(line, &manifest) == nil && manifest.ClusterID != clusterID
}
