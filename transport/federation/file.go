package federation

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/manifest"
	"github.com/hoistflags/hoist/transport/source"
)

// pollInterval is how often a file is checked. It is loaded only after two checks see the same version, because editors write in several
// steps.
const pollInterval = 250 * time.Millisecond

// file evaluates the flags of a flag file. A version with errors is not served, not even in part.
type file struct {
	health
	path     string
	snapshot atomic.Pointer[evaluator.Snapshot]
	stop     chan struct{}
	running  sync.WaitGroup
}

func openFile(path string, logger *slog.Logger) (provider, error) {
	f := &file{health: health{logger: logger}, path: path, stop: make(chan struct{})}
	loaded := f.version() // stat before reading, so that a concurrent change is reloaded
	if err := f.load(); err != nil {
		return nil, fmt.Errorf("file: %w", err)
	}
	f.running.Go(func() { f.follow(loaded) })
	return f, nil
}

// version returns a string that changes when the file is modified or its symlink is retargeted.
func (f *file) version() string {
	info, err := os.Stat(f.path)
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(info.Size(), info.Mode(), info.ModTime().UnixNano())
}

func (f *file) follow(loaded string) {
	for last, tick := loaded, time.Tick(pollInterval); ; {
		select {
		case <-f.stop:
			return
		case <-tick:
		}
		if now := f.version(); now != last || now == loaded {
			last = now
			continue
		}
		loaded = last
		if err := f.load(); err != nil {
			f.lastError.Store(nil) // log the errors of every new version
			f.recordFailure("its file cannot be used, serving the last good version", err)
		} else {
			f.recordSuccess()
		}
	}
}

func (f *file) load() error {
	data, err := os.ReadFile(f.path)
	if err != nil {
		return err
	}
	content, findings := manifest.Parse(manifest.Source{Name: f.path, Data: data})
	switch {
	case findings.Errors() > 0:
		return errors.New(strings.TrimSpace(findings.String()))
	case len(content.Schedules) > 0:
		return fmt.Errorf("%s has schedules, which only a cluster runs; remove them, or apply the file to a cluster", f.path)
	}
	if len(findings) > 0 {
		f.logger.Warn("the flag file has warnings; hoist validate lists all", slog.Int("count", len(findings)),
			slog.String("first", findings[0].String()))
	}
	changes := evaluator.Changes{Revision: 1}
	var references []evaluator.References
	for _, flag := range content.Flags {
		compiled, err := evaluator.Compile(flag.WithRanges(nil))
		if err != nil {
			return fmt.Errorf("%s: flag %q: %w", f.path, flag.Key, err)
		}
		changes.Flags, references = append(changes.Flags, compiled), append(references, compiled.References())
	}
	for _, segment := range content.Segments {
		compiled, err := evaluator.CompileSegment(segment)
		if err != nil {
			return fmt.Errorf("%s: segment %q: %w", f.path, segment.Key, err)
		}
		changes.Segments, references = append(changes.Segments, compiled), append(references, compiled.References())
	}
	s := evaluator.EmptySnapshot("file").With(changes)
	if missing := firstMissing(s, references); missing != "" {
		return fmt.Errorf("%s refers to %s, which is not in it; add that", f.path, missing)
	}
	f.snapshot.Store(s)
	return nil
}

func firstMissing(s *evaluator.Snapshot, references []evaluator.References) string {
	for _, to := range references {
		for _, r := range to.Flags {
			if _, _, ok := s.Flag(r.Flag); !ok {
				return fmt.Sprintf("flag %q", r.Flag)
			}
		}
		for _, r := range to.Segments {
			if _, _, ok := s.Segment(r.Segment); !ok {
				return fmt.Sprintf("segment %q", r.Segment)
			}
		}
	}
	return ""
}

// Evaluate implements source.Provider.
func (f *file) Evaluate(_ context.Context, v source.View, key string, about *evaluator.Context) (source.Result, error) {
	s := f.snapshot.Load()
	flag, _, ok := s.Flag(key)
	if !ok || !v.Sees(flag) {
		return source.NotFound(key), nil
	}
	return newResult(v, flag, s.Outcome(flag, about)), nil
}

// EvaluateAll implements source.Provider.
func (f *file) EvaluateAll(_ context.Context, v source.View, about *evaluator.Context) ([]source.Result, error) {
	return evaluateAll(v, f.snapshot.Load(), about), nil
}

// Close stops polling the file.
func (f *file) Close() error {
	close(f.stop)
	f.running.Wait()
	return nil
}
