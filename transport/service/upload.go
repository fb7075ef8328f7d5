package service

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"io"
	"net/http"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/limit"
)

// Connect collects a request in one buffer, which it doubles as often as needed. With many megabytes that takes several times their
// memory, in copies that cannot be interrupted and hold up evaluations. So the flags of a manifest are taken out of the body one by one
// as they arrive, and Connect reads the rest. Clients know nothing of it.

// upload is a request that may be large.
type upload struct {
	limited bool // the server has a limit of memory
	claim   *limit.Claim
	flags   [][]byte // those that were taken out of the body
}

type uploadKey struct{}

// uploading prepares the requests of a service that takes large ones.
func (s *Services) uploading(path string, h http.Handler) (string, http.Handler) {
	return path, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		u := &upload{limited: s.memory.Limited(), claim: s.memory.Claim()}
		defer u.claim.Release()
		r = r.WithContext(context.WithValue(r.Context(), uploadKey{}, u))
		encoding := cmp.Or(r.Header.Get("Content-Encoding"), r.Header.Get("Grpc-Encoding"), "identity")
		body := &claimingBody{from: r.Body, claim: u.claim, compressed: encoding != "identity", refuse: s.refusal,
			values: r.URL.Path == hoistv1connect.SegmentServicePutProcedure}
		var rest io.Reader = body
		manifest := r.URL.Path == hoistv1connect.ManifestServiceApplyProcedure || r.URL.Path == hoistv1connect.ManifestServiceDiffProcedure
		if manifest && !body.compressed && r.Header.Get("Content-Type") == "application/proto" && r.ContentLength > 0 && r.ContentLength <= maxManifestBody {
			u.flags, rest = takeFlags(bufio.NewReaderSize(body, largestTaken))
		}
		r.Body = struct {
			io.Reader
			io.Closer
		}{rest, r.Body}
		h.ServeHTTP(w, r)
	})
}

// refusal is an error of a body in the form that Connect passes on.
func (s *Services) refusal(err error) error {
	epoch, revision := s.cfg.Source.At(fsm.Scope{})
	return apierror.Connect(noRoom(err), epoch, revision)
}

// claimingBody claims memory for a body as it arrives. Who only announces a large one takes nothing from others.
type claimingBody struct {
	from       io.Reader
	claim      *limit.Claim
	compressed bool
	values     bool // Connect decodes the values of a definition in it, before the service can count them
	refuse     func(error) error

	read int64
	err  error // stays, so that Connect hears of what takeFlags met
}

func (b *claimingBody) Read(to []byte) (n int, _ error) {
	const (
		copies       = 4   // a buffer of up to twice the size, the one before it, and the message
		perWireValue = 128 // bytes of a decoded value of a clause
	)
	if b.err != nil {
		return 0, b.err
	}
	n, b.err = b.from.Read(to)
	b.read += int64(n)
	size := b.read
	if b.compressed {
		size *= limit.MaxRatio
	}
	needs := copies * min(size, maxManifestBody)
	if b.values { // the shortest value has two bytes
		needs = max(needs, perWireValue*min(size/2, limit.MaxValues))
	}
	if err := b.claim.Need(needs); err != nil {
		b.claim.Release()
		// A client that is still sending would see a broken connection instead of the reason.
		_, _ = io.CopyN(io.Discard, b.from, maxManifestBody)
		n, b.err = 0, b.refuse(err)
	}
	return n, b.err
}

// The fields that lead to the flags, in ApplyRequest and DiffRequest alike.
const (
	environmentField = 1
	manifestField    = 2
	flagsField       = 1

	largestTaken = 256 << 10 // bytes of one flag
	mostTaken    = 200_000   // more than an environment holds
)

// takeFlags reads the flags at the beginning of a request, where encoders put them. rest is the request without these. It stops at
// anything else, errors too, which whoever reads the rest will meet.
func takeFlags(in *bufio.Reader) (flags [][]byte, rest io.Reader) {
	var begin []byte
	if environment, size := takeField(in, environmentField, largestTaken); size > 0 {
		begin = protowire.AppendBytes(protowire.AppendTag(begin, environmentField, protowire.BytesType), environment)
	}
	if head, left := peekField(in, manifestField); head > 0 {
		_, _ = in.Discard(head) // it is in the buffer
		for len(flags) < mostTaken {
			flag, size := takeField(in, flagsField, min(left, largestTaken))
			if size == 0 {
				break
			}
			flags, left = append(flags, flag), left-size
		}
		begin = protowire.AppendVarint(protowire.AppendTag(begin, manifestField, protowire.BytesType), uint64(left))
	}
	return flags, io.MultiReader(bytes.NewReader(begin), in)
}

// peekField says how long the head and the value of the next field are, if it has this number and a length; otherwise 0.
func peekField(in *bufio.Reader, number protowire.Number) (head, length int) {
	next, _ := in.Peek(1 + binary.MaxVarintLen32) // fewer at the end
	if len(next) == 0 || uint64(next[0]) != protowire.EncodeTag(number, protowire.BytesType) {
		return 0, 0
	}
	value, n := protowire.ConsumeVarint(next[1:])
	if n < 0 || value > maxManifestBody {
		return 0, 0
	}
	return 1 + n, int(value)
}

// takeField reads the next field, if it has this number and at most so many bytes. size is how many it had; 0: nothing was read.
func takeField(in *bufio.Reader, number protowire.Number, most int) (value []byte, size int) {
	head, length := peekField(in, number)
	if head == 0 || head+length > most {
		return nil, 0
	}
	field, err := in.Peek(head + length)
	if err != nil {
		return nil, 0
	}
	value = bytes.Clone(field[head:])
	size, _ = in.Discard(len(field)) // it is in the buffer
	return value, size
}

// putBack completes a manifest with the flags that were taken out of its request.
func putBack(ctx context.Context, m *hoistv1.Manifest) {
	if u, ok := ctx.Value(uploadKey{}).(*upload); ok && len(u.flags) > 0 {
		m.Flags, u.flags = append(u.flags, m.GetFlags()...), nil
	}
}
