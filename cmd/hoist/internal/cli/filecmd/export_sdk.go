package filecmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/format/sdkfile"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/stream"
)

// formatSDK selects the file from which SDKs evaluate in offline mode.
const formatSDK = "sdk"

// exportSDKFile writes the offline file of an environment, or of flag files.
func exportSDKFile(ctx context.Context, a *command.App, target flagfiles.Source, files conversion) (err error) {
	var file *sdkfile.File
	if files.from != "" {
		file, err = files.convert(ctx, a, target)
	} else {
		file, err = fetchSDKFile(ctx, a)
	}
	if err != nil {
		return err
	}
	file.Format, file.ExportedAt = sdkfile.Format, time.Now().UTC().Truncate(time.Millisecond)
	text, err := json.MarshalIndent(file, "", "  ")
	if err != nil {
		return fmt.Errorf("encoding the output: %w", err)
	}
	return writeExport(a, target.Path, "flags.json", append(text, '\n'))
}

// fetchSDKFile returns the flags and segments as an SDK with the same token would receive them. It waits until they include every write
// that was acknowledged before the call, because a file without a recent kill would never be corrected.
func fetchSDKFile(ctx context.Context, a *command.App) (*sdkfile.File, error) {
	n, err := a.Connect()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	var records recordSet
	var head uint64
	file := &sdkfile.File{Environment: n.Environment}
	err = command.Streamed(ctx, a, n, false, func(ctx context.Context) (*connect.ServerStreamForClient[hoistv1.FollowResponse], error) {
		records, head = recordSet{bodies: map[recordID][]byte{}}, 0
		// The export counts as a read of all flags, because its users report nothing.
		return n.Sync.Follow(ctx, &hoistv1.FollowRequest{Environment: n.Environment, Form: evaluator.NewestSchemaVersion,
			Client: &hoistv1.ClientInfo{Application: sdkfile.Application}})
	}, func(frame *hoistv1.FollowResponse) (more bool, err error) {
		progress := frame.GetProgress()
		if progress == nil {
			return true, records.apply(frame)
		}
		if head == 0 {
			if head, err = headRevision(ctx, n, progress.GetEpoch()); err != nil {
				return false, failure.New("export from a server that has a leader, or from a connected edge",
					"cannot confirm that the flags are current, so nothing was exported: %v", err)
			}
		}
		file.Revision = progress.GetRevision()
		return file.Revision < head, nil
	})
	if err != nil {
		return nil, err
	}
	file.Flags, file.Segments = records.sorted(hoistv1.RecordKind_RECORD_KIND_FLAG), records.sorted(hoistv1.RecordKind_RECORD_KIND_SEGMENT)
	return file, nil
}

// headRevision returns the cluster's newest revision. It fails on a server without a leader, and on a disconnected edge.
func headRevision(ctx context.Context, n *remote.Node, epoch string) (uint64, error) {
	frames, err := n.Sync.Follow(ctx, &hoistv1.FollowRequest{
		Environment: n.Environment,
		Epoch:       epoch,
		Revision:    stream.HeadRevision,
		ReportsUse:  true,
	})
	if err != nil {
		return 0, err
	}
	defer frames.Close() //nolint:errcheck // only the first frame matters
	if !frames.Receive() || frames.Msg().GetReset_() == nil {
		return 0, cmp.Or(frames.Err(), errors.New("the server did not report the cluster's revision"))
	}
	return frames.Msg().GetReset_().GetHeadRevision(), nil
}

type recordID struct {
	kind hoistv1.RecordKind
	key  string
}

// recordSet holds the bodies of a stream's records.
type recordSet struct {
	bodies  map[recordID][]byte
	partial []byte // of a record that continues in the next
}

func (s *recordSet) apply(frame *hoistv1.FollowResponse) error {
	for _, r := range slices.Concat(frame.GetSnapshot().GetRecords(), frame.GetDifference().GetUpserts()) {
		if r.GetForm() != 0 {
			return failure.New("use the same release of hoist as the servers", "%q uses features of a newer release", r.GetKey())
		}
		s.partial = append(s.partial, r.GetBody()...)
		if !r.GetMore() {
			s.bodies[recordID{r.GetKind(), r.GetKey()}], s.partial = s.partial, nil
		}
	}
	for _, r := range frame.GetDifference().GetRemovals() {
		delete(s.bodies, recordID{r.GetKind(), r.GetKey()})
	}
	return nil
}

// sorted returns the bodies of one kind, ordered by key.
func (s *recordSet) sorted(kind hoistv1.RecordKind) []json.RawMessage {
	bodies := []json.RawMessage{}
	for _, id := range slices.SortedFunc(maps.Keys(s.bodies), func(a, b recordID) int { return cmp.Compare(a.key, b.key) }) {
		if id.kind == kind {
			bodies = append(bodies, s.bodies[id])
		}
	}
	return bodies
}
