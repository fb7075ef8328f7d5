package stream

import (
	"encoding/binary"
	"sync"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// Frame is one encoded hoist.v1.FollowResponse, shared by all subscribers that receive it.
type Frame struct {
	envelope []byte // a zero flags byte, a four-byte length, and the protobuf encoding
	to       uint64 // the subscriber's revision afterwards, if last is true
	last     bool   // the frame completes its snapshot or difference

	once sync.Once // initializes json and err
	json []byte
	err  error
}

// envelopeHead is the size of the header before each message, which is the same in Connect, gRPC and gRPC-Web.
const envelopeHead = 5

// Envelope returns the protobuf encoding of the frame with its header. The slice is shared and must not be modified.
func (f *Frame) Envelope() []byte { return f.envelope }

// Size is the length of the encoded frame.
func (f *Frame) Size() int { return len(f.envelope) - envelopeHead }

// Revision returns a subscriber's revision after this frame, provided that it completes a snapshot or difference.
func (f *Frame) Revision() uint64 { return f.to }

// JSONEnvelope is Envelope for the protojson encoding, which is computed on first use.
func (f *Frame) JSONEnvelope() ([]byte, error) {
	f.once.Do(func() {
		var m hoistv1.FollowResponse
		f.err = proto.Unmarshal(f.envelope[envelopeHead:], &m)
		if f.err == nil {
			f.json, f.err = protojson.MarshalOptions{}.MarshalAppend(make([]byte, envelopeHead), &m)
		}
		if f.err == nil {
			setEnvelopeLength(f.json)
		}
	})
	return f.json, f.err
}

func setEnvelopeLength(envelope []byte) {
	binary.BigEndian.PutUint32(envelope[1:envelopeHead], uint32(len(envelope)-envelopeHead))
}
