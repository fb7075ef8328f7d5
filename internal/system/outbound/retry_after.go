package outbound

import (
	"net/http"
	"strconv"
	"time"
)

// RetryAfter returns the delay in a Retry-After header, which has seconds or a date on the sender's clock. The result is not positive
// without a valid header.
func RetryAfter(h http.Header) time.Duration {
	text := h.Get("Retry-After")
	if seconds, err := strconv.ParseUint(text, 10, 31); err == nil {
		return time.Duration(seconds) * time.Second
	}
	until, err := http.ParseTime(text)
	if err != nil {
		return 0
	}
	now, err := http.ParseTime(h.Get("Date"))
	if err != nil {
		now = time.Now()
	}
	return until.Sub(now)
}
