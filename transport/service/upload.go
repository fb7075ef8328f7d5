package service

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net/http"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/limit"
)

// Connect reads a request into one buffer that grows by doubling. For a large manifest this takes several times its size in memory, and the
// uninterruptible copies delay evaluations. The flags are therefore extracted from the body one by one as they arrive, and Connect decodes
// only the rest. This is transparent to clients.

// upload holds the flag records that were extracted from the body of a request.
type upload struct{ flags [][]byte }

type uploadKey struct{}

// withUploads wraps the handler of a service that accepts large requests, adding memory accounting and flag extraction.
func (s *Services) withUploads(path string, h http.Handler) (string, http.Handler) {
	return path, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		u, claim := &upload{}, s.cfg.Memory.Claim()
		defer claim.Release()
		ctx := context.WithValue(r.Context(), uploadKey{}, u)
		if s.cfg.Memory.Limited() {
			ctx = operations.WithUploadClaim(ctx, claim)
		}
		r = r.WithContext(ctx)
		encoding := cmp.Or(r.Header.Get("Content-Encoding"), r.Header.Get("Grpc-Encoding"), "identity")
		body := &claimingBody{from: r.Body, claim: claim, compressed: encoding != "identity", wrapError: s.bodyError,
			values: r.URL.Path == hoistv1connect.SegmentServicePutProcedure}
		var rest io.Reader = body
		manifest := r.URL.Path == hoistv1connect.ManifestServiceApplyProcedure || r.URL.Path == hoistv1connect.ManifestServiceDiffProcedure
		if manifest && !body.compressed && r.Header.Get("Content-Type") == "application/proto" &&
			r.ContentLength > 0 && r.ContentLength <= maxManifestBody {
			u.flags, rest = extractFlags(bufio.NewReaderSize(body, maxExtractedSize))
		}
		r.Body = struct {
			io.Reader
			io.Closer
		}{rest, r.Body}
		h.ServeHTTP(w, r)
	})
}

// bodyError converts a failed memory reservation to an error that Connect passes to the client unchanged.
func (s *Services) bodyError(err error) error {
	epoch, revision := s.cfg.Source.At(model.Scope{})
	return apierror.Connect(operations.MemoryError(err), epoch, revision)
}

// claimingBody reserves memory as the body arrives, so that a large Content-Length alone reserves nothing.
type claimingBody struct {
	from       io.Reader
	claim      *limit.Claim
	compressed bool
	values     bool // Connect decodes clause values from this body before the service can count them
	wrapError  func(error) error

	read int64
	err  error // sticky, so that Connect sees an error that extractFlags encountered
}

func (b *claimingBody) Read(to []byte) (n int, _ error) {
	if b.err != nil {
		return 0, b.err
	}
	n, b.err = b.from.Read(to)
	b.read += int64(n)
	if err := b.claim.Need(b.needs()); err != nil {
		b.claim.Release()
		// Drain the body. A client that is still sending would otherwise see a connection reset instead of the error.
		drained, _ := io.CopyN(io.Discard, b.from, maxManifestBody)
		if short, ok := errors.AsType[*limit.MemoryError](err); ok { // report the whole body, not the part that reached the limit
			b.read += drained
			short.Needs = b.needs()
		}
		n, b.err = 0, b.wrapError(err)
	}
	return n, b.err
}

// needs returns the memory for the bytes that were read.
func (b *claimingBody) needs() int64 {
	const (
		copies       = 4   // a buffer of up to twice the size, its predecessor, and the message
		perWireValue = 128 // bytes per decoded clause value
	)
	size := b.read
	if b.compressed {
		size *= limit.MaxRatio
	}
	needs := copies * min(size, maxManifestBody)
	if b.values { // the shortest value has two bytes
		needs = max(needs, perWireValue*min(size/2, limit.MaxValues))
	}
	return needs
}

// Protobuf field numbers on the path to the flags, which are the same in ApplyRequest and DiffRequest.
const (
	environmentField = 1
	manifestField    = 2
	flagsField       = 1

	maxExtractedSize  = 256 << 10 // maximum bytes of an extracted flag
	maxExtractedFlags = 200_000   // more flags than an environment can hold
)

// extractFlags reads the flag records at the start of a request, where encoders put them. rest yields the request without those records.
// Extraction stops at any other field or at an error, which the reader of rest then encounters.
func extractFlags(in *bufio.Reader) (flags [][]byte, rest io.Reader) {
	var begin []byte
	if environment, size := readField(in, environmentField, maxExtractedSize); size > 0 {
		begin = protowire.AppendBytes(protowire.AppendTag(begin, environmentField, protowire.BytesType), environment)
	}
	if head, left := peekField(in, manifestField); head > 0 {
		_, _ = in.Discard(head) // already buffered
		for len(flags) < maxExtractedFlags {
			flag, size := readField(in, flagsField, min(left, maxExtractedSize))
			if size == 0 {
				break
			}
			flags, left = append(flags, flag), left-size
		}
		begin = protowire.AppendVarint(protowire.AppendTag(begin, manifestField, protowire.BytesType), uint64(left))
	}
	return flags, io.MultiReader(bytes.NewReader(begin), in)
}

// peekField returns the header size and value length of the next field, if it is length-delimited and has the given number. Otherwise it
// returns zeros.
func peekField(in *bufio.Reader, number protowire.Number) (head, length int) {
	next, _ := in.Peek(1 + binary.MaxVarintLen32) // shorter at the end of the body
	if len(next) == 0 || uint64(next[0]) != protowire.EncodeTag(number, protowire.BytesType) {
		return 0, 0
	}
	value, n := protowire.ConsumeVarint(next[1:])
	if n < 0 || value > maxManifestBody {
		return 0, 0
	}
	return 1 + n, int(value)
}

// readField consumes the next field if it has the given number and is no longer than most. size is the number of bytes consumed, which is 0
// otherwise.
func readField(in *bufio.Reader, number protowire.Number, most int) (value []byte, size int) {
	head, length := peekField(in, number)
	if head == 0 || head+length > most {
		return nil, 0
	}
	field, err := in.Peek(head + length)
	if err != nil {
		return nil, 0
	}
	value = bytes.Clone(field[head:])
	size, _ = in.Discard(len(field)) // already buffered
	return value, size
}

// restoreExtractedFlags adds the flags that extractFlags removed from the request back to its manifest.
func restoreExtractedFlags(ctx context.Context, m *hoistv1.Manifest) {
	if u, ok := ctx.Value(uploadKey{}).(*upload); ok && len(u.flags) > 0 {
		m.Flags, u.flags = append(u.flags, m.GetFlags()...), nil
	}
}
