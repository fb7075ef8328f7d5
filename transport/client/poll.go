package client

import (
	"log/slog"
	"time"
)

// unbufferedLead is how long before the end of a poll its first progress mark must arrive to show that nothing buffers the response.
// Servers end a poll after a second.
const unbufferedLead = 500 * time.Millisecond

// polling is the fallback for proxies that buffer the stream. A poll is a stream that the server ends after a second, which makes the
// proxy deliver it. Only the stream's goroutine may use a polling.
type polling struct {
	active   bool // the next request is a poll
	buffered int  // consecutive polls that arrived all at once
}

// finish decides after a completed poll whether to return to streaming. firstMark is when its first progress mark arrived.
func (p *polling) finish(firstMark time.Time, logger *slog.Logger) {
	if !firstMark.IsZero() && time.Since(firstMark) >= unbufferedLead {
		*p = polling{}
		return
	}
	p.buffered++
	if p.buffered == 2 { // a single one may be due to a pause of this process
		logger.Warn("a proxy buffers the flag stream; polling every second instead")
	}
}
