package ofrep

import (
	"bytes"
	"net/http"

	"github.com/klauspost/compress/gzip"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/negotiate"
	"github.com/hoistflags/hoist/transport/internal/pool"
)

// compressFrom is the size in bytes from which a response is worth the CPU time of compression.
const compressFrom = 4 << 10

// gzipWriters is separate from the pool of jobs, so that a slow reader does not hold a compressor's large state.
var gzipWriters pool.Pool[gzipWriter]

type gzipWriter struct{ *gzip.Writer }

func newGzipWriter() gzipWriter {
	w, _ := gzip.NewWriterLevel(nil, gzip.BestSpeed) // the level is valid
	return gzipWriter{w}
}

// Poison implements pool.Buffers. A request borrows nothing from a compressor.
func (gzipWriter) Poison() {}

// compress replaces a large j.out by its gzip encoding if the client accepts that.
func (hd *Handler) compress(w http.ResponseWriter, r *http.Request, scope model.Scope, j *job) {
	if len(j.out) < compressFrom || !negotiate.AcceptsGzip(r) {
		return
	}
	packed := bytes.NewBuffer(j.scratch[:0])
	z := gzipWriters.Get(newGzipWriter)
	z.Reset(packed)
	_, _ = z.Write(j.out) // writes to a buffer cannot fail
	_ = z.Close()
	gzipWriters.Put(z)
	j.scratch = packed.Bytes()
	j.out = append(j.out[:0], j.scratch...)
	h := w.Header()
	hd.stampHeaders(h, scope) // it would otherwise replace Vary later
	h["Content-Encoding"], h["Vary"] = hd.fixed.gzip, hd.fixed.originAndEncoding
}
