package client

import (
	"errors"
	"io"
	"net"
	"time"

	"connectrpc.com/connect"
)

// outage lasts from a failed stream until a server confirms the flags. A stream that is merely served does not end it: without a quorum,
// a subscriber alternates between stale servers and dead addresses. The zero value means that there is no outage.
type outage struct {
	began     time.Time
	err       error        // the last failure that was reported
	rejection connect.Code // of the last rejection, or 0
}

// recordFailure reports whether a failure needs an event. The first one does, and so does a new kind of rejection, which
// needs an operator's attention.
func (o *outage) recordFailure(err error) bool {
	isNew := o.err == nil
	if isNew {
		o.began = time.Now()
	}
	if code := connect.CodeOf(err); isRejection(err) && code != o.rejection {
		o.rejection, isNew = code, true
	}
	if isNew {
		o.err = err
	}
	return isNew
}

// isRejection reports whether a server has rejected a stream. Connect gives a stream that breaks inside a frame the code of a rejection.
func isRejection(err error) bool {
	var network *net.OpError
	return !isRetryable(err) && !errors.Is(err, io.ErrUnexpectedEOF) && !errors.As(err, &network)
}

// duration returns how long the outage has lasted, or 0 if there is none.
func (o *outage) duration() time.Duration {
	if o.err == nil {
		return 0
	}
	return time.Since(o.began)
}

// isEndedBy reports whether a progress mark confirms the flags as of a time during the outage. The age counts twice, because a delay in
// transit makes the last confirmation before the outage appear later than it was.
func (o *outage) isEndedBy(sentAt time.Time, age time.Duration) bool {
	return sentAt.Sub(o.began) >= 2*age
}
