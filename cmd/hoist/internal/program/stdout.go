package program

import (
	"errors"
	"io"
	"os"
	"os/signal"
	"sync/atomic"
	"syscall"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// checkedWriter records the first failed write to standard output, so that commands need not check each line that they print.
type checkedWriter struct {
	io.Writer
	failed atomic.Pointer[error]
}

// Write implements io.Writer. A closed pipe is not recorded, because its reader wants no more output.
func (w *checkedWriter) Write(p []byte) (int, error) {
	n, err := w.Writer.Write(p)
	if err != nil && !errors.Is(err, io.ErrClosedPipe) && !errors.Is(err, syscall.EPIPE) {
		w.failed.CompareAndSwap(nil, &err)
	}
	return n, err
}

// checkResult returns the result of a command, given its own error. Lost output turns a success, or a list of differences, into a failure.
func (w *checkedWriter) checkResult(err error) error {
	failed := w.failed.Load()
	if failed == nil || err != nil && failure.From(err).Code != failure.ExitDifferent {
		return err
	}
	return failure.New("free disk space, or send the output elsewhere; revoke a token whose secret was lost",
		"the command has run, but its output is lost: %v", *failed)
}

func isRegularFile(w io.Writer) bool {
	file, isFile := w.(*os.File)
	if !isFile {
		return false
	}
	info, err := file.Stat()
	return err == nil && info.Mode().IsRegular()
}

// surviveClosedPipes keeps the process running when the reader of its output ends, until stop is called. Many commands print before they
// write, so a reader such as "head -1" would otherwise decide by its timing whether the write happens.
func surviveClosedPipes() (stop func()) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGPIPE)
	return func() { signal.Stop(signals) }
}
