// This file classifies the errors of attempts for the retry loop.

package remote

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"connectrpc.com/connect"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/client"
)

// errStale makes try continue with the next server although the call succeeded.
var errStale = errors.New("the server is stale")

// dependsOnServer reports whether another server may succeed where this one failed.
func dependsOnServer(err error) bool {
	switch client.Info(err).GetCode() {
	case "NO_QUORUM", "NOT_LEADER", "NOT_READY", "OVERLOADED", "UNKNOWN_OUTCOME", "BEHIND":
		return true
	case "":
		f, explained := errors.AsType[*failure.Error](err) // a connection or TLS error
		return explained && f.Cause != nil || errors.Is(err, errStale) || connect.CodeOf(err) == connect.CodeUnavailable
	}
	return isTokenRejected(err)
}

// mayHaveCommitted reports whether a write whose error depends on the server may have been committed.
func mayHaveCommitted(err error) bool {
	code := client.Info(err).GetCode()
	gateway := code == "" && !connect.IsWireError(err) && connect.CodeOf(err) == connect.CodeUnavailable &&
		!failure.IsConnectionRefused(err)
	return code == "UNKNOWN_OUTCOME" || code == "BEHIND" || failure.IsConnectionLost(err) || gateway
}

// joinUnreachable combines the connection errors of all servers into one, with the exit code and the hint of the first.
func joinUnreachable(errs []error) error {
	if len(errs) < 2 {
		return cmp.Or(errs...)
	}
	joined := *failure.From(errs[0])
	for _, err := range errs[1:] {
		if message := failure.From(err).Message; !strings.Contains(joined.Message, message) {
			joined.Message += "; " + message
		}
	}
	return &joined
}

// outcomeUnreported reports whether a write may have reached a server, and ended before any server reported its outcome.
func outcomeUnreported(err error) bool {
	if client.Info(err) != nil || failure.HasNetworkOp(err, "dial") {
		return false
	}
	code := connect.CodeOf(err)
	return code == connect.CodeDeadlineExceeded || code == connect.CodeCanceled || mayHaveCommitted(err)
}

// isSilence reports whether an attempt ended without a server's response, because of the network or the deadline.
func isSilence(err error) bool { return outcomeUnreported(err) || failure.HasNetworkOp(err, "dial") }

// isTokenRejected reports whether a server found the token invalid. A server that was rebuilt as a new cluster knows no token.
func isTokenRejected(err error) bool {
	return client.Info(err).GetCode() == string(model.KindUnknownToken)
}

// IsTemporary reports whether the same call may succeed shortly. After NO_QUORUM from all servers, a majority is probably down.
func IsTemporary(err error) bool {
	switch client.Info(err).GetCode() {
	case "UNKNOWN_OUTCOME", "NOT_LEADER", "NOT_READY", "OVERLOADED":
		return connect.CodeOf(err) != connect.CodeDeadlineExceeded
	}
	return failure.IsConnectionLost(err)
}

// decidesEarlierAttempts reports whether a rejection is also the outcome of earlier attempts with the same request ID. Permissions, limits
// and restores are checked before the request ID, so their rejections are not.
func decidesEarlierAttempts(err error) bool {
	switch connect.CodeOf(err) {
	case connect.CodeInvalidArgument, connect.CodeNotFound, connect.CodeAlreadyExists, connect.CodeAborted, connect.CodeFailedPrecondition:
		kind := model.Kind(client.Info(err).GetCode())
		return kind != "" && kind != model.KindRestored && kind != model.KindReadOnlyDisk && !dependsOnServer(err)
	}
	return false
}

// callFailures collects the errors of a call's attempts.
type callFailures struct {
	uncertain      error // of a write that may have taken effect
	isResponseLost bool  // a retry can learn the outcome
	final          error // no other server would accept the call, or its time is over
	badToken       error
	badTokenAddr   string
	telling        failure.PartialResponse // the most telling rejection of all rounds, without Silent
	hasResponded   map[string]bool         // by address, of the servers that were tried

	// Of the current round.
	tokenRejections    int
	rejected, notReady error
	unreachable        []error
}

func (f *callFailures) startRound() {
	f.tokenRejections, f.rejected, f.notReady, f.unreachable = 0, nil, nil, nil
}

func (f *callFailures) record(addr string, err error, isWrite bool) {
	if f.hasResponded == nil {
		f.hasResponded = map[string]bool{}
	}
	f.hasResponded[addr] = f.hasResponded[addr] || !isSilence(err)
	switch code := client.Info(err).GetCode(); {
	case isTokenRejected(err):
		f.badToken, f.badTokenAddr, f.tokenRejections = err, addr, f.tokenRejections+1
	case !dependsOnServer(err) && isWrite && outcomeUnreported(err):
		f.uncertain = cmp.Or(f.uncertain, err)
	case !dependsOnServer(err):
		f.final = err
	case isWrite && mayHaveCommitted(err):
		f.uncertain, f.isResponseLost = err, f.isResponseLost || IsTemporary(err)
	case code == "NOT_READY":
		f.notReady = err
		f.noteRejection(addr, err)
	case code != "":
		f.rejected = err
		f.noteRejection(addr, err)
	case errors.Is(err, errStale):
		f.rejected = err
	default:
		f.unreachable = append(f.unreachable, err)
	}
}

// noteRejection keeps the latest rejection. That of a server that is only starting replaces no other.
func (f *callFailures) noteRejection(addr string, err error) {
	if f.telling.Rejection == nil || client.Info(err).GetCode() != "NOT_READY" {
		f.telling.Addr, f.telling.Rejection = addr, err
	}
}

// explain returns the error to report. If some servers were silent and another has rejected the call, it leads with that rejection.
func (f *callFailures) explain() error {
	err, partial := f.mostRelevant(), f.telling
	if partial.Rejection == nil || errors.Is(err, context.Canceled) {
		return err
	}
	for _, addr := range slices.Sorted(maps.Keys(f.hasResponded)) {
		if !f.hasResponded[addr] {
			partial.Silent = append(partial.Silent, addr)
		}
	}
	switch {
	case isSilence(err) && f.uncertain != nil:
		return partial.OfSentWrite(err)
	case len(partial.Silent) > 0 && (isSilence(err) || errors.Is(err, partial.Rejection)):
		return &partial
	case isSilence(err):
		return partial.Rejection
	}
	return err
}

// mostRelevant returns the error of the call. An unknown outcome outranks all others, which would imply that nothing was written.
func (f *callFailures) mostRelevant() error { return cmp.Or(f.uncertain, f.final, f.ofRound()) }

// ofRound returns the error of the server that got furthest with the request in this round, apart from unknown outcomes.
func (f *callFailures) ofRound() error {
	if f.rejected == nil && f.tokenRejections > 0 {
		return f.badToken
	}
	return cmp.Or(f.rejected, f.notReady, joinUnreachable(f.unreachable))
}
