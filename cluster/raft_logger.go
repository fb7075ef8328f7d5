package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"
)

// raftLogger adapts Raft's logging to slog. It drops lines below WARN, where Raft is very verbose.
type raftLogger struct {
	out     *slog.Logger
	name    string
	args    []any
	limiter *logLimiter
}

// logRepeatInterval is the minimum time between identical lines. While a peer is down, Raft logs at every heartbeat.
const logRepeatInterval = 10 * time.Second

// isExpectedWarning reports whether a Raft message is caused by deliberate behavior: listing snapshots while one is being written, or
// closing connections that used a removed key. Raft identifies its log messages only by their text.
func isExpectedWarning(msg string, args []any) bool {
	return msg == "found temporary snapshot" || msg == "failed to decode incoming command" && slices.ContainsFunc(args, func(a any) bool {
		err, ok := a.(error)
		return ok && errors.Is(err, net.ErrClosed)
	})
}

// routineRaftMessages are the prefixes of Raft's messages about retries and elections. faultLog reports their cause once.
var routineRaftMessages = []string{
	"failed to heartbeat to", "failed to appendEntries to", "failed to make requestVote RPC", "failed to flush response",
	"Election timeout reached", "rejecting pre-vote request", "rejecting vote request", "duplicate requestVote",
	"appendEntries rejected", "failed to get previous log", "no known peers", "not part of stable configuration",
	"unable to get address for server", "heartbeat timeout reached", "peer has newer term",
}

// isRoutine reports whether a Raft message belongs at the debug level.
func isRoutine(msg string, args []any) bool {
	isNetworkError := func(a any) bool {
		err, _ := a.(error)
		return errors.As(err, new(*net.OpError))
	}
	return msg == "failed to contact" || hasAnyPrefix(msg, routineRaftMessages) ||
		msg == "failed to decode incoming command" && slices.ContainsFunc(args, isNetworkError)
}

func hasAnyPrefix(text string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}

// logLimiter rate-limits log lines by recording when each was last written.
type logLimiter struct {
	mu    sync.Mutex
	last  map[string]time.Time
	quiet bool // the node is being closed, so errors are expected
}

func newRaftLogger(out *slog.Logger) *raftLogger {
	return &raftLogger{out: out, name: "raft", limiter: &logLimiter{last: map[string]time.Time{}}}
}

// suppress reports whether to drop a line, because it was written recently or the node is closing.
func (l *logLimiter) suppress(line string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.quiet || !l.last[line].IsZero() && time.Since(l.last[line]) < logRepeatInterval {
		return true
	}
	if len(l.last) > 1000 { // rarely reached: lines differ only by server
		clear(l.last)
	}
	l.last[line] = time.Now()
	return false
}

// mute suppresses all further output.
func (l *raftLogger) mute() {
	l.limiter.mu.Lock()
	defer l.limiter.mu.Unlock()
	l.limiter.quiet = true
}

func slogLevel(l hclog.Level) slog.Level {
	switch l {
	case hclog.Error:
		return slog.LevelError
	case hclog.Warn:
		return slog.LevelWarn
	case hclog.Info:
		return slog.LevelInfo
	default:
		return slog.LevelDebug
	}
}

// Log implements hclog.Logger, like the methods below.
func (l *raftLogger) Log(at hclog.Level, msg string, args ...any) {
	if at < hclog.Warn || isExpectedWarning(msg, args) || l.limiter.suppress(dedupKey(msg, args)) {
		return
	}
	if isRoutine(msg, args) {
		at = hclog.Debug
	}
	for i, a := range args {
		if i%2 == 0 && a == slog.TimeKey { // it would replace the line's timestamp
			args[i] = "elapsed"
		}
		// hclog.Format is a format string with its arguments, which slog would not expand.
		if f, ok := a.(hclog.Format); ok && len(f) > 0 {
			args[i] = fmt.Sprintf(fmt.Sprint(f[0]), f[1:]...)
		}
	}
	if len(args)%2 != 0 {
		args = append(args, "missing")
	}
	l.out.Log(context.Background(), slogLevel(at), l.name+": "+msg, args...)
}

// dedupKey returns the key under which a line is rate-limited: the message and the server that it mentions.
func dedupKey(msg string, args []any) string {
	for i := 0; i+1 < len(args); i += 2 {
		switch args[i] {
		case "peer", "target", "server-id", "from":
			return msg + fmt.Sprint(args[i+1])
		}
	}
	return msg
}

func (l *raftLogger) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }
func (l *raftLogger) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }
func (l *raftLogger) Info(msg string, args ...any)  { l.Log(hclog.Info, msg, args...) }
func (l *raftLogger) Warn(msg string, args ...any)  { l.Log(hclog.Warn, msg, args...) }
func (l *raftLogger) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

func (l *raftLogger) IsTrace() bool { return false }
func (l *raftLogger) IsDebug() bool { return false }
func (l *raftLogger) IsInfo() bool  { return false }
func (l *raftLogger) IsWarn() bool  { return true }
func (l *raftLogger) IsError() bool { return true }

func (l *raftLogger) ImpliedArgs() []any { return l.args }

func (l *raftLogger) With(args ...any) hclog.Logger {
	return &raftLogger{out: l.out.With(args...), name: l.name, limiter: l.limiter, args: append(l.args[:len(l.args):len(l.args)], args...)}
}

func (l *raftLogger) Name() string { return l.name }

func (l *raftLogger) Named(name string) hclog.Logger {
	return &raftLogger{out: l.out, name: l.name + "." + name, args: l.args, limiter: l.limiter}
}

func (l *raftLogger) ResetNamed(name string) hclog.Logger {
	return &raftLogger{out: l.out, name: name, args: l.args, limiter: l.limiter}
}

// SetLevel does nothing: the level is fixed.
func (l *raftLogger) SetLevel(hclog.Level) {}

func (l *raftLogger) GetLevel() hclog.Level { return hclog.Warn }

func (l *raftLogger) StandardLogger(*hclog.StandardLoggerOptions) *log.Logger {
	return slog.NewLogLogger(l.out.Handler(), slog.LevelWarn)
}

func (l *raftLogger) StandardWriter(o *hclog.StandardLoggerOptions) io.Writer {
	return l.StandardLogger(o).Writer()
}
