package cluster

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"math"
	"time"

	"github.com/hoistflags/hoist/cluster/peer"
	"github.com/hoistflags/hoist/fsm/model"
)

// Peer request types. A response carries the type of its request. The values are part of the wire protocol, so only append new ones.
const (
	kindForward    byte = iota + 1 // a write forwarded to the leader
	kindReadIndex                  // requests the index that a linearizable read must wait for
	kindPeers                      // requests a server's peerState
	kindJoin                       // a joinRequest
	kindAdmin                      // an adminRequest
	kindAudit                      // requests archived audit events
	kindRollouts                   // requests archived rollout history
	kindEvents                     // requests missing journal data
	kindKeyring                    // a keyRequest
	kindQuery                      // see Node.QueryServers
	kindPrecompute                 // see precomputer
)

// appendTimeout appends the caller's remaining time in milliseconds. An absolute deadline would require synchronized clocks.
func appendTimeout(b []byte, left time.Duration) []byte {
	return binary.AppendUvarint(b, uint64(max(left.Milliseconds()+1, 1)))
}

func parseTimeout(b []byte) (time.Duration, []byte, error) {
	ms, n := binary.Uvarint(b)
	if n <= 0 || ms > uint64(time.Hour/time.Millisecond) {
		return 0, nil, peer.ErrMalformed
	}
	return time.Duration(ms) * time.Millisecond, b[n:], nil
}

// encode encodes the response to a forwarded write:
//
//	status    1 byte
//	flags     1 byte: 1 changed, 2 replayed
//	receipt   revision, object, items and epoch length as varints, then the epoch
//	error     packedError as JSON; absent on success
func (a attempt) encode() []byte {
	const capacity = 64
	b := append(make([]byte, 0, capacity), byte(a.status))
	var flags byte
	if a.receipt.Changed {
		flags |= 1
	}
	if a.receipt.Replayed {
		flags |= 2
	}
	b = append(b, flags)
	b = binary.AppendUvarint(b, a.receipt.Revision)
	b = binary.AppendUvarint(b, a.receipt.Object)
	b = binary.AppendUvarint(b, uint64(a.receipt.Items))
	b = binary.AppendUvarint(b, uint64(len(a.receipt.Epoch)))
	b = append(b, a.receipt.Epoch...)
	if a.err == nil {
		return b
	}
	body, err := json.Marshal(packError(a.err))
	if err != nil { // unreachable: the struct holds only strings and numbers
		body = []byte(`{"kind":"INTERNAL"}`)
	}
	return append(b, body...)
}

// decodeAttempt is the reverse of encode.
func decodeAttempt(b []byte) (attempt, error) {
	// The later statuses describe a follower, so a leader never sends them.
	if len(b) < 2 || b[0] > byte(maybeLogged) {
		return attempt{}, peer.ErrMalformed
	}
	a := attempt{status: attemptStatus(b[0])}
	a.receipt.Changed, a.receipt.Replayed = b[1]&1 != 0, b[1]&2 != 0
	b = b[2:]
	var items, epoch uint64
	for _, field := range []*uint64{&a.receipt.Revision, &a.receipt.Object, &items, &epoch} {
		value, n := binary.Uvarint(b)
		if n <= 0 {
			return attempt{}, peer.ErrMalformed
		}
		*field, b = value, b[n:]
	}
	if epoch > uint64(len(b)) || items > math.MaxInt32 {
		return attempt{}, peer.ErrMalformed
	}
	a.receipt.Items = int(items)
	a.receipt.Epoch, b = string(b[:epoch]), b[epoch:]
	if len(b) == 0 {
		return a, nil
	}
	var packed packedError
	if err := json.Unmarshal(b, &packed); err != nil {
		return attempt{}, peer.ErrMalformed
	}
	a.err = packed.unpack()
	return a, nil
}

// packedError is the wire format of an error. Only an *model.Error keeps its fields.
type packedError struct {
	Kind        model.Kind     `json:"kind,omitempty"`
	Op          string         `json:"op,omitempty"`
	Target      string         `json:"target,omitempty"`
	Detail      string         `json:"detail,omitempty"`
	Problems    model.Problems `json:"problems,omitempty"`
	Revision    uint64         `json:"revision,omitempty"`
	State       string         `json:"state,omitempty"`
	Allowed     []string       `json:"allowed,omitempty"`
	Hint        string         `json:"hint,omitempty"`
	Object      model.Target   `json:"object,omitzero"`
	Boilerplate []string       `json:"boilerplate,omitempty"`
	Code        string         `json:"code,omitempty"`
	Advice      []string       `json:"advice,omitempty"`
	Command     string         `json:"command,omitempty"`
	Purpose     string         `json:"purpose,omitempty"`
	Replayed    bool           `json:"replayed,omitempty"`
	Cause       string         `json:"cause,omitempty"`
}

// packError preserves the fields of an error, so that a client gets the same error from a follower as from the leader.
func packError(err error) packedError {
	var e *model.Error
	if !errors.As(err, &e) {
		return packedError{Cause: err.Error()}
	}
	p := packedError{Kind: e.Kind, Op: e.Op, Target: e.Target, Detail: e.Detail, Problems: e.Problems, Revision: e.Revision,
		State: e.State, Allowed: e.Allowed, Hint: e.Hint, Code: e.Code, Advice: e.Advice, Command: e.Command, Purpose: e.Purpose,
		Object: e.Object, Boilerplate: e.Boilerplate, Replayed: e.Replayed}
	if e.Err != nil {
		p.Cause = e.Err.Error()
	}
	return p
}

// unpack reconstructs the error, or returns nil if p is empty.
func (p packedError) unpack() error {
	var cause error
	if p.Cause != "" {
		cause = errors.New(p.Cause)
	}
	if p.Kind == "" {
		return cause
	}
	return &model.Error{Kind: p.Kind, Op: p.Op, Target: p.Target, Detail: p.Detail, Problems: p.Problems, Revision: p.Revision,
		State: p.State, Allowed: p.Allowed, Hint: p.Hint, Code: p.Code, Advice: p.Advice, Command: p.Command, Purpose: p.Purpose,
		Object: p.Object, Boilerplate: p.Boilerplate, Replayed: p.Replayed, Err: cause}
}
