package archiver

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/hoistflags/hoist/cluster/archive"
	"github.com/hoistflags/hoist/fsm/model"
)

// A request is the sender's last sequence number (uvarint), followed by its epoch. The response is a list of length-prefixed events, or one
// of the following markers.
const (
	responseNotYet     = "\x00w" // the archive is in another epoch
	responseCheckpoint = "\x00c" // the next event has expired; the checkpoint follows
)

// response is a decoded response of another server.
type response struct {
	events     []model.Written
	checkpoint archive.Checkpoint
	notYet     bool
}

// oldestSeq returns the sequence number of the state's oldest event, or of its next event if it has none.
func oldestSeq(state chain) uint64 {
	if events := state.Audit(0, 1); len(events) > 0 {
		return events[0].Seq
	}
	head, _ := state.AuditHead()
	return head + 1
}

// fetchMissing fetches the events between the archive's head and the state's oldest event from peers. If no peer has them, the archive
// continues after a gap, which Verify reports.
func (a *Archiver) fetchMissing(state chain, head uint64) {
	oldest := oldestSeq(state)
	// Usually only the events older than the state's are missing. But the state holds no records for a recordless log, and after a restore
	// only those of the newest versions. In these cases, fetch everything up to the first collected event.
	until := oldest
	if a.recordless || a.restored {
		until = head + 1
		if len(a.events) > 0 {
			until = a.events[0].Seq
		}
	}
	for waited := time.Duration(0); a.head()+1 < until; {
		moved, retryIn := a.fetch(until, a.recordless || a.head()+1 < oldest)
		if moved {
			waited = 0
			continue
		}
		if waited += retryIn; retryIn == 0 || waited >= giveUpAfter {
			a.skipGap(oldest, state.AuditBefore())
			return
		}
		select {
		case <-time.After(retryIn):
		case <-a.ctx.Done():
			return
		}
	}
}

// skipGap continues the archive after events that no server has.
func (a *Archiver) skipGap(oldest uint64, before string) {
	seq := a.head()
	if seq+1 >= oldest {
		return
	}
	a.cfg.Log.Warn("no server has these old audit events; the archive of this server skips them",
		"log", a.folder, "from", seq+1, "to", oldest-1)
	if err := a.Archive.Skip(oldest-1, before); err != nil {
		a.cfg.Log.Error("the archive cannot skip missing audit events", "log", a.folder, "error", err)
	}
}

// fetch requests the next events from the peers. Without progress it returns when to retry, or 0 if no server will have them. It waits for
// an unreachable server only if the events are required, which means that the state cannot supply them.
func (a *Archiver) fetch(until uint64, required bool) (moved bool, retryIn time.Duration) {
	seq, _ := a.Archive.Head()
	var oldest archive.Checkpoint
	notYet := false
	for _, id := range a.cfg.Peers() {
		got, err := a.requestEvents(id, seq)
		notYet = notYet || got.notYet
		if c := got.checkpoint.Row.Seq; c > seq && c < until && (oldest.Row.Seq == 0 || c < oldest.Row.Seq) {
			oldest = got.checkpoint
		}
		if err != nil || len(got.events) == 0 || got.events[0].Seq != seq+1 {
			if err != nil && required || a.recordless { // a peer's archive of a recordless log may briefly lag behind its state
				retryIn = retryEvery
			}
			continue
		}
		if err := a.appendFetched(got.events[:indexAfter(got.events, until-1)]); err != nil {
			if time.Since(a.appendErrorLoggedAt) >= time.Minute {
				a.appendErrorLoggedAt = time.Now()
				a.cfg.Log.Error("cannot append the audit events of another server to this archive",
					"log", a.folder, "peer", id, "after", seq, "error", err)
			}
			continue
		}
		return true, 0
	}
	if oldest.Row.Seq > 0 {
		err := a.clear("the events that continue this archive have expired on the other servers")
		if err == nil {
			err = a.Archive.StartAfter(oldest)
		}
		if err == nil {
			return true, 0
		}
		a.cfg.Log.Error("cannot start the archive after the expired events", "log", a.folder, "error", err)
	}
	if notYet {
		return false, epochRetry
	}
	return false, retryIn
}

// appendFetched appends events from a peer. If they show that an unproven archive belongs to the history before a restore, it clears the
// archive instead.
func (a *Archiver) appendFetched(events []model.Written) error {
	if _, hash := a.Archive.Head(); a.status.Load().unproven && model.VerifyAudit(hash, []model.Audit{events[0].Audit}) != nil {
		return a.clear("a restore replaced the history of this archive")
	}
	return a.Archive.Append(events)
}

// clear sets all archived events aside.
func (a *Archiver) clear(why string) error {
	aside, err := a.Archive.TruncateAfter(0)
	if err != nil {
		return err
	}
	if len(aside) > 0 {
		a.cfg.Log.Warn(why+"; its events are set aside", "log", a.folder, "files", aside)
	}
	a.status.Store(&epochStatus{epoch: a.status.Load().epoch})
	return nil
}

// requestEvents requests the events after seq from one server.
func (a *Archiver) requestEvents(id string, seq uint64) (got response, err error) {
	ctx, cancel := context.WithTimeout(a.ctx, requestTimeout)
	defer cancel()
	body, err := a.cfg.SendRequest(ctx, id, append(binary.AppendUvarint(nil, seq), a.status.Load().epoch...))
	if err != nil || string(body) == responseNotYet {
		return response{notYet: err == nil}, err
	}
	if encoded, ok := bytes.CutPrefix(body, []byte(responseCheckpoint)); ok {
		got.checkpoint, err = archive.ParseCheckpoint(bytes.Clone(encoded))
		return got, err
	}
	for len(body) > 0 {
		size, used := binary.Uvarint(body)
		if used <= 0 || size > uint64(len(body)-used) {
			return response{}, errMalformed
		}
		event, err := model.DecodeWritten(bytes.Clone(body[used : used+int(size)]))
		if err != nil {
			return response{}, fmt.Errorf("%w: %w", errMalformed, err)
		}
		got.events, body = append(got.events, event), body[used+int(size):]
	}
	return got, nil
}

// Respond is EncodeResponse with the archiver's checks: it withholds events of another epoch and unverified events, and sends the
// checkpoint in place of expired ones. The receiver may be nil.
func (a *Archiver) Respond(newest func(after uint64, limit int) []model.Written, request []byte, size int) ([]byte, error) {
	seq, used := binary.Uvarint(request)
	if a == nil || used <= 0 {
		return EncodeResponse(nil, newest, request, size)
	}
	switch epoch, status, checkpoint := string(request[used:]), a.status.Load(), a.Archive.Checkpoint(); {
	case epoch != "" && status.epoch != "" && epoch != status.epoch:
		return []byte(responseNotYet), nil
	case status.unproven:
		return []byte{}, nil
	case epoch != "" && seq < checkpoint.Row.Seq:
		return append([]byte(responseCheckpoint), checkpoint.Encoded...), nil
	}
	return EncodeResponse(a.Archive, newest, request, size)
}

// EncodeResponse encodes, in at most size bytes, the events after the sequence number in a peer's request. It reads them from the archive,
// or else from newest; both may be nil. It returns nil for a malformed request.
func EncodeResponse(
	stored *archive.Archive, newest func(after uint64, limit int) []model.Written, request []byte, size int,
) ([]byte, error) {
	seq, used := binary.Uvarint(request)
	if used <= 0 {
		return nil, nil
	}
	var events []model.Written
	var err error
	if stored != nil {
		events, err = stored.AuditEvents(seq, maxResponseEvents, maxResponseBytes)
	}
	if newest != nil && (len(events) == 0 || events[0].Seq != seq+1) {
		events = newest(seq, maxResponseEvents)
	}
	out := []byte{}
	for i := range events {
		event := events[i].Encode(nil)
		if len(out)+len(event) > size {
			break
		}
		out = append(binary.AppendUvarint(out, uint64(len(event))), event...)
	}
	return out, err
}

var errMalformed = errors.New("another server sent audit events that cannot be read; do all servers run compatible releases?")
