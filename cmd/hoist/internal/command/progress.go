package command

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/fsm/replay/duration"
)

// progressDelay is how long work may take before its progress is shown.
const progressDelay = 2 * time.Second

// progressLine is the line of a terminal that shows an activity and its elapsed time.
type progressLine struct {
	mu     sync.Mutex
	active bool
	drawn  io.Writer // the terminal while the line is visible, and nil otherwise
}

// Progress shows an activity on standard error if that is a terminal and stop is not called within two seconds. stop erases the line. An
// activity that starts during another is not shown. In the meantime, write only with Print and Notef, which erase the line first.
func (a *App) Progress(activity string) (stop func()) {
	if !output.IsTerminal(a.Stderr) || a.Variables.Raw("TERM") == "dumb" {
		return func() {}
	}
	return a.progress.start(a.Stderr, activity)
}

func (p *progressLine) start(terminal io.Writer, activity string) (stop func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.active {
		return func() {}
	}
	p.active = true
	started, done := time.Now(), make(chan struct{})
	var drawing sync.WaitGroup
	drawing.Go(func() {
		for wait := progressDelay; ; wait = time.Second {
			select {
			case <-done:
				return
			case <-time.After(wait):
			}
			p.eraseAnd(func() {
				output.Printf(terminal, "%s … %s", activity, duration.Format(time.Since(started).Round(time.Second)))
				p.drawn = terminal
			})
		}
	})
	return sync.OnceFunc(func() {
		close(done)
		drawing.Wait()
		p.eraseAnd(func() { p.active = false })
	})
}

// eraseAnd erases the line, and calls do before it can be drawn again.
func (p *progressLine) eraseAnd(do func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.drawn != nil {
		fmt.Fprint(p.drawn, "\r\x1b[K")
		p.drawn = nil
	}
	do()
}
