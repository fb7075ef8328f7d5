package client

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"

	"github.com/hoistflags/hoist/evaluator"
)

const (
	maxWarnings      = 1000 // flag keys may come from requests
	maxWarnedKey     = 256  // bytes
	repeatWarningsIn = time.Hour
)

// warnings logs failed calls at most once an hour for each flag and error code, or event. A nil warnings logs nothing.
type warnings struct {
	logger *slog.Logger

	mu     sync.RWMutex // guards the fields below
	logged map[warning]bool
	since  time.Time
}

type warning struct {
	key  string
	code evaluator.ErrorCode // empty if key is the name of an event
}

func newWarnings(logger *slog.Logger) *warnings { return &warnings{logger: logger} }

// evaluationFailed logs the failure unless it was logged recently, in which case it does not allocate.
func (w *warnings) evaluationFailed(key string, code evaluator.ErrorCode, detail string) {
	if key = key[:min(len(key), maxWarnedKey)]; w.claim(key, code) {
		w.logger.Warn("a flag could not be evaluated; serving your default",
			slog.String("flag", strings.Clone(key)), slog.String("code", string(code)), slog.String("error", detail))
	}
}

// eventDropped logs that an outcome is not reported, unless that was logged recently.
func (w *warnings) eventDropped(event, reason string) {
	if event = event[:min(len(event), maxWarnedKey)]; w.claim(event, "") {
		w.logger.Warn("an event is not reported", slog.String("event", strings.Clone(event)), slog.String("error", reason))
	}
}

// claim reports whether the caller should log a warning now.
func (w *warnings) claim(key string, code evaluator.ErrorCode) bool {
	if w == nil {
		return false
	}
	w.mu.RLock()
	due := w.due(warning{key, code})
	w.mu.RUnlock()
	return due && w.record(warning{strings.Clone(key), code})
}

func (w *warnings) due(topic warning) bool {
	return time.Since(w.since) >= repeatWarningsIn || !w.logged[topic] && len(w.logged) < maxWarnings
}

// record marks the topic as logged, and reports false if another goroutine was first.
func (w *warnings) record(topic warning) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.due(topic) {
		return false
	}
	if time.Since(w.since) >= repeatWarningsIn {
		w.logged, w.since = map[warning]bool{}, time.Now()
	}
	w.logged[topic] = true
	return true
}

// defaultLogger returns the logger of a client without Config.Logger.
func defaultLogger() *slog.Logger {
	return slog.New(warningHandler{slog.Default().With(slog.String("sdk", "hoist")).Handler()})
}

// warningHandler passes on only warnings and errors.
type warningHandler struct{ slog.Handler }

// Enabled implements slog.Handler.
func (h warningHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && h.Handler.Enabled(ctx, level)
}
