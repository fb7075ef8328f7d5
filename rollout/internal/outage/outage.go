// Package outage distinguishes a metric source that is down from one that rejects a query or is misconfigured.
package outage

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"
)

// Error is the error of a query whose monitoring system is down. It implies nothing about the health of a release.
type Error struct{ Err error }

func (e Error) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e Error) Unwrap() error { return e.Err }

// ExecutionError is the error of a valid query that could not be executed. The query may be wrong, or a store behind the API may be down.
type ExecutionError struct{ Err error }

func (e ExecutionError) Error() string { return e.Err.Error() }

// Unwrap returns the cause.
func (e ExecutionError) Unwrap() error { return e.Err }

// NetworkError marks a network failure whose cause was removed, because its message revealed an address or a secret.
type NetworkError struct{ Message string }

func (e NetworkError) Error() string { return e.Message }

// IsNetworkFailure reports whether a server could not be reached, closed the connection or did not respond in time. An invalid
// certificate, a blocked address and an unreadable credential are not such failures.
func IsNetworkFailure(err error) bool {
	if op, ok := errors.AsType[*net.OpError](err); ok && errors.As(op, new(syscall.Errno)) {
		return true
	}
	if failure, ok := errors.AsType[net.Error](err); ok && failure.Timeout() {
		return true
	}
	return errors.As(err, new(NetworkError)) || errors.As(err, new(*net.DNSError)) ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
}
