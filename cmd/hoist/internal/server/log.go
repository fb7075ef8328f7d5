package server

import (
	"bytes"
	"io"
	"log/slog"
	"sync"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
)

func logLevel(text string) (slog.Level, error) {
	var level slog.Level
	if err := level.UnmarshalText([]byte(text)); err != nil {
		return 0, failure.New("--log-level info", "log_level: %q is not debug, info, warn or error", text)
	}
	return level, nil
}

// newLogger writes to standard error: text in a terminal, JSON otherwise. The level is that of the App, so SIGHUP can change it. Each line
// also goes to the others.
func newLogger(a *command.App, levelText string, others ...io.Writer) (*slog.Logger, error) {
	level, err := logLevel(levelText)
	if err != nil {
		return nil, err
	}
	a.Level.Set(level)
	options := &slog.HandlerOptions{Level: &a.Level}
	out := io.MultiWriter(append(others, a.Stderr)...)
	if output.IsTerminal(a.Stderr) {
		return slog.New(slog.NewTextHandler(out, options)), nil
	}
	options.ReplaceAttr = withUnit
	return slog.New(slog.NewJSONHandler(out, options)), nil
}

// withUnit names the unit of a duration, which JSON has as a bare number: "took" gets "took_ms" beside it. The nanoseconds stay for
// programs that read them.
func withUnit(_ []string, a slog.Attr) slog.Attr {
	if a.Value.Kind() != slog.KindDuration {
		return a
	}
	d := a.Value.Duration()
	return slog.GroupAttrs("", slog.Int64(a.Key, d.Nanoseconds()), slog.Float64(a.Key+"_ms", float64(d.Microseconds())/1000))
}

// recentLogSize is how much of the log a server keeps in memory for `hoist cluster debug`: some thousand lines.
const recentLogSize = 1 << 20

// recentLog holds the newest lines of the log. It is an io.Writer to which each line comes as one call.
type recentLog struct {
	mu    sync.Mutex
	lines bytes.Buffer
}

func (r *recentLog) Write(line []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// Half of it goes at once, so that not every line moves all the others.
	if r.lines.Len()+len(line) > recentLogSize {
		r.lines.Next(r.lines.Len() / 2)
		if _, err := r.lines.ReadBytes('\n'); err != nil { // the rest of a line that was cut
			r.lines.Reset()
		}
	}
	return r.lines.Write(line)
}

func (r *recentLog) text() []byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return bytes.Clone(r.lines.Bytes())
}
