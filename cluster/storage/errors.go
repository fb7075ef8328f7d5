package storage

import (
	"errors"
	"fmt"
	"runtime/debug"
	"strings"
	"syscall"
)

// Exit codes of a process whose node cannot continue.
const (
	ExitDisk           = 70 // the disk hangs or fails
	ExitDivergence     = 71 // the data of this server differs from the cluster's
	ExitRemoved        = 72 // this server was removed from the cluster
	ExitUnknownVersion = 73 // the log or the data directory needs a newer release
	ExitDefect         = 74 // a defect of the state machine: an entry causes a panic, or the snapshots do not load
)

// ErrInUse means that another process has locked the data directory.
var ErrInUse = errors.New("in use by another hoist process")

// ExitError is a reason to end the process, with its exit code.
type ExitError struct {
	Code   int
	Detail string
}

func (e *ExitError) Error() string { return e.Detail }

// OtherLogError means that a data directory uses a different log store than the one requested.
type OtherLogError struct{ Detail string }

func (e *OtherLogError) Error() string { return e.Detail }

// CorruptError means that data on disk is damaged.
type CorruptError struct {
	What string // the damaged file or part
	Err  error
}

// Error names the damaged part and the reason.
func (e *CorruptError) Error() string { return fmt.Sprintf("%s is corrupt: %v", e.What, e.Err) }

// Unwrap returns the reason.
func (e *CorruptError) Unwrap() error { return e.Err }

// Corrupted wraps err in a CorruptError, unless it is a system call error: a permission problem or a failing disk does not imply corrupt
// content. It returns nil, an ExitError or a CorruptError unchanged.
func Corrupted(what string, err error) error {
	var errno syscall.Errno
	var exit *ExitError
	var corrupt *CorruptError
	if err == nil || errors.As(err, &errno) || errors.As(err, &exit) || errors.As(err, &corrupt) {
		return err
	}
	return &CorruptError{What: what, Err: err}
}

// CatchPanic turns a panic or memory fault, which damaged files cause in libraries that read them, into a CorruptError.
func CatchPanic(what string, do func() error) (err error) {
	old := debug.SetPanicOnFault(true)
	defer debug.SetPanicOnFault(old)
	defer func() {
		if p := recover(); p != nil {
			err = &CorruptError{What: what, Err: fmt.Errorf("%v", p)}
		}
	}()
	return do()
}

// IsFull reports whether a write failed because the disk is full. It also matches the error string, because not all libraries wrap the
// cause.
func IsFull(err error) bool {
	if err == nil {
		return false
	}
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || strings.Contains(err.Error(), syscall.ENOSPC.Error())
}
