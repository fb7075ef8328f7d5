package client

import (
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

// recordFailure reports whether a failure needs a warning and an event. The first one does, and so does a new kind of rejection, which
// needs an operator's attention.
func (o *outage) recordFailure(err error) bool {
	isNew := o.err == nil
	if isNew {
		o.began = time.Now()
	}
	if code := connect.CodeOf(err); !isRetryable(err) && code != o.rejection {
		o.rejection, isNew = code, true
	}
	if isNew {
		o.err = err
	}
	return isNew
}

// isEndedBy reports whether a progress mark confirms the flags as of a time during the outage. The age counts twice, because a delay in
// transit makes the last confirmation before the outage appear later than it was.
func (o *outage) isEndedBy(sentAt time.Time, age time.Duration) bool {
	return sentAt.Sub(o.began) >= 2*age
}
