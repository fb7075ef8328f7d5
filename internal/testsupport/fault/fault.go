// Package fault plants defects in the state machine, for the tests of the recovery from them. No production code plants one.
package fault

import (
	"bytes"
	"io"
	"sync/atomic"
)

// The strings that trigger the defects once they are planted. Tests use them as flag keys or reasons.
const (
	PanicMarker    = "planted-panic"    // applying a log entry that contains it panics
	SnapshotMarker = "planted-snapshot" // a snapshot that contains it does not load
)

var planted atomic.Bool

// Plant activates the defects for the rest of the process.
func Plant() { planted.Store(true) }

// BeforeApply panics if the defects are planted and the data of a log entry contains PanicMarker.
func BeforeApply(data []byte) {
	if planted.Load() && bytes.Contains(data, []byte(PanicMarker)) {
		panic("planted defect")
	}
}

// SnapshotWriter returns w, or a writer that garbles SnapshotMarker if the defects are planted.
func SnapshotWriter(w io.Writer) io.Writer {
	if planted.Load() {
		return garblingWriter{w}
	}
	return w
}

type garblingWriter struct{ io.Writer }

func (w garblingWriter) Write(p []byte) (int, error) {
	return w.Writer.Write(bytes.ReplaceAll(p, []byte(SnapshotMarker), bytes.ToUpper([]byte(SnapshotMarker))))
}
