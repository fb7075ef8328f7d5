package client

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/format/sdkfile"
)

// offlineEpoch is the epoch of flags that come from Config.OfflineFile.
const offlineEpoch = "offline"

const offlineRemedy = "write one with hoist export --format sdk, and add --from FOLDER to convert flag files"

var errOffline = errors.New("the client is offline")

// openOffline returns a client that serves Config.OfflineFile.
func openOffline(cfg Config) (*Client, error) {
	if cfg.Addr != "" || cfg.CacheFile != "" {
		return nil, errors.New("invalid Config: OfflineFile cannot be combined with Addr or CacheFile")
	}
	snapshot, exportedAt, err := readOfflineFile(cfg.OfflineFile, cfg.Environment)
	if err != nil {
		return nil, fmt.Errorf("cannot use the offline file %s: %w", cfg.OfflineFile, err)
	}
	live := evaluator.NewLive(snapshot)
	return &Client{clientState: &clientState{
		live: live, evaluated: live, exportedAt: exportedAt, staleAfter: cfg.StaleAfter, whenStale: cfg.WhenStale, hooks: cfg.Hooks,
		warnings: newWarnings(cfg.Logger),
	}}, nil
}

// readOfflineFile compiles every definition of the file. Unlike a stream, the file has no last known state to fall back to, so one
// unreadable definition rejects it.
func readOfflineFile(path, environment string) (*evaluator.Snapshot, time.Time, error) {
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, time.Time{}, err
	}
	var file sdkfile.File
	if err := json.Unmarshal(bytes.TrimPrefix(data, []byte("\ufeff")), &file); err != nil {
		return nil, time.Time{}, fmt.Errorf("not an SDK flag file (%w); %s", err, offlineRemedy)
	}
	if file.Format != sdkfile.Format || file.ExportedAt.IsZero() {
		return nil, time.Time{}, errors.New("not an SDK flag file; " + offlineRemedy)
	}
	if environment != "" && environment != file.Environment {
		return nil, time.Time{}, fmt.Errorf("it holds environment %q, not %q", file.Environment, environment)
	}
	parts := evaluator.Parts{Epoch: offlineEpoch, Revision: file.Revision, ChangedAt: file.ExportedAt.UnixMilli(), Floor: file.Revision}
	parts.Flags, err = decodeUnique("flags", file.Flags, decodeFlag)
	if err != nil {
		return nil, time.Time{}, err
	}
	parts.Segments, err = decodeUnique("segments", file.Segments, decodeSegment)
	if err != nil {
		return nil, time.Time{}, err
	}
	parts.FlagRevisions, parts.SegmentRevisions = make([]uint64, len(parts.Flags)), make([]uint64, len(parts.Segments))
	return evaluator.RestoreSnapshot(parts), file.ExportedAt, nil
}

// decodeUnique decodes the records of one field, and rejects a repeated key.
func decodeUnique[T interface{ Key() string }](field string, records []json.RawMessage, decode func([]byte) (T, error)) ([]T, error) {
	items, seen := make([]T, len(records)), map[string]bool{}
	for i, record := range records {
		var err error
		if items[i], err = decode(record); err != nil {
			return nil, fmt.Errorf("/%s/%d: %w", field, i, err)
		}
		if seen[items[i].Key()] {
			return nil, fmt.Errorf("/%s/%d: duplicate key %q", field, i, items[i].Key())
		}
		seen[items[i].Key()] = true
	}
	return items, nil
}
