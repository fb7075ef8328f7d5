package demo

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/term"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/timing"
)

// board displays the demo's progress: a table that is redrawn in a terminal, or plain lines otherwise.
type board struct {
	app  *command.App
	r    *demonstration
	live bool // redraw the table in place

	mu         sync.Mutex
	events     []string // the most recent events
	pinned     []string // latest status of each rollout and experiment
	before     []int64  // evaluations per server at the last redraw
	at         time.Time
	frameLines int // lines in the last frame
}

func newBoard(a *command.App, r *demonstration) *board {
	return &board{
		app:    a,
		r:      r,
		live:   a.Output == "table" && output.IsTerminal(a.Stdout),
		before: make([]int64, len(r.children)),
		at:     time.Now(),
	}
}

// pin adds a status line, and returns a function like logf whose line stays on screen until its next call.
func (b *board) pin() func(string, ...any) {
	b.mu.Lock()
	defer b.mu.Unlock()
	slot := len(b.pinned)
	b.pinned = append(b.pinned, "")
	return func(format string, args ...any) {
		if !b.live {
			b.logf(format, args...)
			return
		}
		b.mu.Lock()
		defer b.mu.Unlock()
		b.pinned[slot] = time.Now().Format("15:04:05.000  ") + fmt.Sprintf(format, args...)
	}
}

// logf reports an event.
func (b *board) logf(format string, args ...any) {
	line := time.Now().Format("15:04:05.000  ") + fmt.Sprintf(format, args...)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.live {
		b.events = append(b.events, line)
		b.events = b.events[max(0, len(b.events)-4):]
		return
	}
	b.app.Notef("%s", line)
}

// run redraws the board until ctx ends. With -o json, only the result is written to standard output.
func (b *board) run(ctx context.Context) {
	every := time.Second
	if b.live {
		every = 500 * time.Millisecond
	}
	for timing.SleepUntil(ctx, time.Now().Add(every)) {
		if b.app.Output == "table" {
			b.draw(ctx)
		}
	}
}

// draw replaces the previous frame, or prints one line if there is no terminal. It queries the servers before taking the lock, because a
// response can take a second and logf must not block on it.
//
//	14:02:11  evaluations 12000 failed 0 writes 96  | node-1 leader rev 310 667/s 3 ms  | node-2 …
func (b *board) draw(ctx context.Context) {
	rows := b.rows(ctx)
	if ctx.Err() != nil {
		return // the queries were cancelled, so the rows would show running servers as down
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	total, failures := b.r.traffic.done.Load(), b.r.traffic.failed.Load()
	writes := b.r.writes.acknowledged.Load()
	if !b.live {
		line := fmt.Sprintf("%s  evaluations %d failed %d writes %d", time.Now().Format(time.TimeOnly), total, failures, writes)
		for _, row := range rows {
			line += fmt.Sprintf("  | %s %s rev %s %s/s %s", row[0], row[1], row[2], row[3], row[4])
		}
		fmt.Fprintln(b.app.Stdout, line)
		return
	}
	var frame bytes.Buffer
	if b.frameLines > 0 {
		fmt.Fprintf(&frame, "\x1b[%dA\x1b[J", b.frameLines) // move up to the start of the previous frame and clear it
	}
	frame.WriteString("\x1b[?7l") // disable line wrapping, which would invalidate the line count
	output.Table(&frame, []string{"SERVER", "ROLE", "REVISION", "EVALS/S", "PROPAGATION", "URL"}, rows)
	fmt.Fprintf(&frame, "\nevaluations %d, failed %d; writes acknowledged %d", total, failures, writes)
	if b.r.chaos {
		fmt.Fprintf(&frame, "; leader killed %d times", b.kills())
	}
	fmt.Fprintf(&frame, "\n%s\n\n", b.r.endMessage())
	// A frame that scrolls cannot be replaced. The cursor needs the last line.
	for _, line := range b.statusLines(b.terminalHeight() - 1 - bytes.Count(frame.Bytes(), []byte("\n"))) {
		fmt.Fprintln(&frame, line)
	}
	frame.WriteString("\x1b[?7h") // enable line wrapping
	b.frameLines = bytes.Count(frame.Bytes(), []byte("\n"))
	_, _ = b.app.Stdout.Write(frame.Bytes()) // a closed terminal is not an error
}

// statusLines returns at most limit lines in the order of time: the pinned lines, and the newest events that fit. The caller must hold
// b.mu.
func (b *board) statusLines(limit int) []string {
	for events := b.events; ; events = events[1:] {
		var lines []string
		for _, text := range slices.Sorted(slices.Values(slices.Concat(b.pinned, events))) { // each begins with its time
			lines = append(lines, wrapWords(text, 78)...)
		}
		if len(lines) <= limit || len(events) == 0 {
			return lines[:min(len(lines), max(limit, 0))]
		}
	}
}

// terminalHeight returns the number of rows of the terminal, or 24 if it is unknown.
func (b *board) terminalHeight() int {
	if file, ok := b.app.Stdout.(*os.File); ok {
		if _, height, err := term.GetSize(int(file.Fd())); err == nil && height > 0 {
			return height
		}
	}
	return 24
}

// wrapWords wraps a line of the board, and indents its continuation as far as a timestamp is wide.
func wrapWords(text string, width int) []string {
	const timestampWidth = len("15:04:05.000  ")
	if text == "" {
		return nil
	}
	runes := []rune(text)
	at := min(timestampWidth, len(runes))
	return output.WrapAfter(string(runes[:at]), string(runes[at:]), width)
}

func (b *board) kills() int {
	b.r.killer.mu.Lock()
	defer b.r.killer.mu.Unlock()
	return b.r.killer.kills
}

// rows returns one status row per server.
func (b *board) rows(ctx context.Context) [][]string {
	now := time.Now()
	seconds := now.Sub(b.at).Seconds()
	b.at = now
	var rows [][]string
	for i, c := range b.r.children {
		count := b.r.traffic.perNode[i].Load()
		perSecond := float64(count-b.before[i]) / seconds
		b.before[i] = count
		row := []string{c.Name, "down", "-", fmt.Sprintf("%.0f", perSecond), "-", c.Node.Base}
		if s, err := c.Status(ctx); err == nil {
			row[1], row[2], row[4] = s.GetRole(), output.Revision(s.GetApplied()), fmt.Sprintf("%d ms", b.r.subscribers.seen[i].Load())
		}
		rows = append(rows, row)
	}
	return rows
}
