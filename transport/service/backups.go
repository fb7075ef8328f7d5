package service

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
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

// RestoreOptions are the options of RestoreBackupRequest.
type RestoreOptions struct {
	KeepKills       bool
	Freeze          bool
	KeepMitigations bool
	DiscardCuts     bool
}

// Backup streams a backup in chunks. The whole file is built first, so it is a consistent snapshot.
func (s backupService) Backup(_ context.Context, r *hoistv1.BackupRequest, stream *connect.ServerStream[hoistv1.BackupResponse]) error {
	admin, err := s.admin()
	if err != nil {
		return err
	}
	return admin.WriteBackup(backupSender{stream}, r.GetOmitArchives())
}

type backupSender struct {
	stream *connect.ServerStream[hoistv1.BackupResponse]
}

func (s backupSender) Write(p []byte) (sent int, err error) {
	for part := range slices.Chunk(p, backupPart) {
		if err := s.stream.Send(&hoistv1.BackupResponse{Part: part}); err != nil {
			return sent, err
		}
		sent += len(part)
	}
	return sent, nil
}

// Restore receives a backup in chunks and restores it once it is complete. An interrupted upload changes nothing.
func (s backupService) Restore(
	ctx context.Context, stream *connect.ClientStream[hoistv1.RestoreBackupRequest],
) (*hoistv1.RestoreBackupResponse, error) {
	admin, err := s.admin()
	if err != nil {
		return nil, err
	}
	isForeign := false
	done, err := admin.RestoreFrom(ctx, func(file io.Writer) (RestoreOptions, error) {
		start, options, err := receiveBackup(stream, file, admin.MaxBackup())
		// The clients of another cluster have yet to connect. They can from the moment of the restore, which the response may trail.
		if isForeign = err == nil && s.directory != nil && isOfOtherCluster(start, s.store.State().ClusterID()); isForeign {
			s.directory.MarkIncomplete()
		}
		return options, err
	})
	if isForeign {
		s.directory.MarkIncomplete()
	}
	if err != nil {
		return nil, err
	}
	return &hoistv1.RestoreBackupResponse{BackupRevision: done.Revision, BackupEpoch: done.Epoch, DomainHash: done.DomainHash,
		Verified: done.Verified, Missing: done.Missing, Position: s.position(s.store.State())}, nil
}

// receiveBackup writes an upload of at most maxBytes to file. start is the beginning of the backup, which has its manifest.
func receiveBackup(
	stream *connect.ClientStream[hoistv1.RestoreBackupRequest], file io.Writer, maxBytes int,
) (start []byte, options RestoreOptions, err error) {
	var keeps, discards bool
	for size := 0; stream.Receive(); {
		m := stream.Msg()
		options.KeepKills, options.Freeze = options.KeepKills || m.GetKeepKills(), options.Freeze || m.GetFreeze()
		options.DiscardCuts = options.DiscardCuts || m.GetDiscardCuts()
		keeps, discards = keeps || m.GetKeepMitigations(), discards || m.GetDiscardMitigations()
		if size += len(m.GetPart()); size > maxBytes {
			return nil, options, &model.Error{Kind: model.KindMalformed, Op: "restore",
				Detail: fmt.Sprintf("the backup exceeds the limit of %d bytes", maxBytes)}
		}
		if len(start) < backupPart {
			start = append(start, m.GetPart()...)
		}
		if _, err := file.Write(m.GetPart()); err != nil {
			return nil, options, &model.Error{Kind: model.KindIllegal, Op: "restore", Err: err,
				Detail: fmt.Sprintf("nothing was restored, because the server cannot store the upload: %v; free space on its disk", err)}
		}
	}
	if err := stream.Err(); err != nil && !errors.Is(err, io.EOF) {
		return nil, options, err
	}
	if keeps && discards {
		return nil, options, &model.Error{Kind: model.KindMalformed, Op: "restore", Target: "discardMitigations",
			Detail: "contradicts keepMitigations; set only one of them"}
	}
	options.KeepMitigations = !discards
	return start, options, nil
}

// isOfOtherCluster reports whether the manifest in the first line of a backup names another cluster.
func isOfOtherCluster(file []byte, clusterID string) bool {
	var manifest struct {
		ClusterID string `json:"cluster_id"`
	}
	line, _, _ := bytes.Cut(file, []byte("\n"))
	return json.Unmarshal(line, &manifest) == nil && manifest.ClusterID != clusterID
}
