package fsm

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"io"
	"slices"
	"sync"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
)

// loader builds a state from the records of a snapshot. Records arrive in the order in which Save wrote them, so each follows its parent.
// env, last and parts belong to the environment that is being read.
type loader struct {
	in       *bufio.Reader
	crc      hash.Hash32
	shared   []byte // buffer that is reused for records of which no bytes are retained
	state    *State
	full     string // full hash from the header
	env      *Environment
	lender   *Environment  // supplies the flags and segments, of which only keys are read; nil when loading a snapshot
	tables   tables        // indexes of env, until closeEnvironment
	last     *item         // newest flag or segment
	read     []pendingItem // items that were read and are not being compiled yet
	started  []pendingItem // items that are being compiled
	working  sync.WaitGroup
	parts    evaluator.Parts // what env serves, until closeEnvironment
	requests *evaluator.Edit[*requestRow]
	names    map[string]string // interns repeated strings, such as verbs
}

func newLoader(r io.Reader) *loader {
	return &loader{in: bufio.NewReaderSize(r, 64<<10), crc: castagnoli(), names: map[string]string{},
		state: &State{records: newRecords(), requests: newRequestTable(), tokenTable: newTokenTable(), recent: &recentFlags{}}, requests: new(evaluator.Index[*requestRow]).Edit()}
}

// load reads a snapshot and verifies its checksum, every definition and the full hash.
func load(r io.Reader) (*State, error) {
	l := newLoader(r)
	if err := l.readPreamble(); err != nil {
		return nil, fmt.Errorf("fsm: load: %w", err)
	}
	if err := l.records(); err != nil {
		return nil, fmt.Errorf("fsm: load: %w", err)
	}
	return l.finish()
}

// records reads all records up to the end marker.
func (l *loader) records() error {
	// After an error, goroutines may still be compiling items.
	defer l.working.Wait()
	for {
		kind, body, err := l.record()
		if err != nil {
			return err
		}
		if kind == recordEnd {
			return l.drain()
		}
		fields := &reader{Rest: body, Names: l.names}
		if err := l.addRecord(kind, fields); err != nil {
			return err
		}
		if fields.Failed || len(fields.Rest) > 0 {
			return fmt.Errorf("invalid record of type %d: unexpected fields", kind)
		}
	}
}

// readPreamble reads the magic string and the format number. An unknown format means that a newer release wrote the snapshot.
func (l *loader) readPreamble() error {
	magic := make([]byte, len(savedMagic))
	if _, err := io.ReadFull(l.in, magic); err != nil || string(magic) != savedMagic {
		return errors.New("not a state snapshot")
	}
	l.crc.Write(magic)
	format, err := binary.ReadUvarint(l)
	if err != nil {
		return truncatedError(err)
	}
	if format != savedFormat {
		return fmt.Errorf("the state is saved in format %d, this binary knows format %d; start a newer release", format, savedFormat)
	}
	return nil
}

// ReadByte implements io.ByteReader and updates the checksum.
func (l *loader) ReadByte() (byte, error) {
	b, err := l.in.ReadByte()
	if err == nil {
		l.crc.Write([]byte{b})
	}
	return b, err
}

func truncatedError(err error) error { return fmt.Errorf("the saved state is truncated: %w", err) }

// record reads one record. For large records, memory grows with the bytes actually read, so a corrupt length cannot force a huge
// allocation.
func (l *loader) record() (kind byte, body []byte, err error) {
	if kind, err = l.ReadByte(); err != nil {
		return 0, nil, truncatedError(err)
	}
	size, err := binary.ReadUvarint(l)
	if err != nil {
		return 0, nil, truncatedError(err)
	}
	if size <= 1<<20 {
		body = l.recordBuffer(kind, int(size))
		_, err = io.ReadFull(l.in, body)
	} else {
		// Without the bound, a corrupt length could overflow to a negative number.
		var b bytes.Buffer
		_, err = io.CopyN(&b, l.in, int64(min(size, 1<<40)))
		body = b.Bytes()
	}
	if err != nil {
		return 0, nil, truncatedError(err)
	}
	l.crc.Write(body)
	return kind, body, nil
}

// recordBuffer returns a buffer for a record. The most frequent record types retain no bytes, and share one buffer.
func (l *loader) recordBuffer(kind byte, size int) []byte {
	switch kind {
	case recordFlag, recordSegment, recordDeleted, recordAudit, recordRequest:
		l.shared = slices.Grow(l.shared[:0], size)
		return l.shared[:size]
	}
	return make([]byte, size)
}

// addRecord adds one record to the state. Flags and segments are queued and compiled in parallel. Any other record drains the queue first,
// because it may belong to the preceding item.
func (l *loader) addRecord(kind byte, r *reader) error {
	if (kind == recordHeader) != (l.full == "") {
		return errors.New("the header is not the first record")
	}
	if belongsToEnvironment(kind) && l.env == nil {
		return fmt.Errorf("a record of type %d is outside an environment", kind)
	}
	switch kind {
	case recordFlag:
		return l.item(model.ObjectFlag, r)
	case recordSegment:
		return l.item(model.ObjectSegment, r)
	}
	if err := l.drain(); err != nil {
		return err
	}
	switch kind {
	case recordHeader:
		return l.header(r)
	case recordRestore:
		l.restore(r)
	case recordTenant:
		return l.tenant(r)
	case recordEnvironment:
		return l.environment(r)
	case recordOverride:
		return l.override(r, model.Override{Flag: r.Text(), Owner: r.Text()})
	case recordEffect:
		return l.effect(r)
	case recordSchedule:
		return l.schedule(r)
	case recordOverrideSet:
		return l.overrideSet(r)
	case recordRollout:
		return l.rollout(r)
	case recordFreeze:
		return l.freeze(r)
	case recordUsed:
		return l.use(r)
	case recordPolicy:
		return l.policy(r)
	case recordChange:
		return l.change(r)
	case recordGuard:
		return l.guard(r)
	case recordToken:
		return l.token(r)
	case recordDeleted:
		return l.deletedHistory(r)
	case recordTombstone:
		l.parts.Tombstones = append(l.parts.Tombstones, evaluator.Tombstone{
			Segment: r.Text() == string(model.ObjectSegment), Key: r.Text(), Revision: r.Uvarint(), At: r.Varint()})
	case recordRequest:
		l.request(r)
	case recordAudit:
		l.audit(r)
	case recordRolloutLog:
		l.state.rolloutTable().loadLog(r)
	case recordRolloutRow:
		l.state.records.rows = append(l.state.records.rows, model.ReadAudit(r))
	case recordStage:
		l.closeEnvironment()
		return l.stage(r)
	case recordMetric:
		return l.metric(r)
	case recordExperiment:
		return l.experiment(r)
	case recordAcceptedEvents:
		return l.acceptedEvents(r)
	case recordRoute:
		return l.route(r)
	case recordTemplate:
		return l.template(r)
	case recordBudget:
		return l.budget(r)
	case recordNotificationTarget:
		return l.notificationTarget(r)
	case recordOutbox:
		l.outbox(r)
	case recordReceiver:
		return l.receiver(r)
	case recordNotice:
		return l.notice(r)
	case recordCheckpoint:
		l.state.checkpoints = append(l.state.checkpoints, checkpoint{index: r.Uvarint(),
			hash: sum{r.Uvarint(), r.Uvarint(), r.Uvarint(), r.Uvarint()}})
	default:
		return fmt.Errorf("record type %d is not known to this binary; start a newer release", kind)
	}
	return nil
}

// belongsToEnvironment reports whether a record type belongs to the preceding environment record.
func belongsToEnvironment(kind byte) bool {
	switch kind {
	case recordFlag, recordSegment, recordOverride, recordEffect, recordSchedule, recordOverrideSet, recordDeleted, recordTombstone, recordRollout, recordFreeze, recordBudget, recordPolicy, recordChange, recordUsed, recordMetric, recordExperiment, recordAcceptedEvents, recordRoute, recordTemplate:
		return true
	}
	return kind == recordGuard
}

// header reads the state-wide fields. finish verifies the hash after all records are read.
func (l *loader) header(r *reader) error {
	s := l.state
	s.epoch, s.clusterID, s.index, s.term = r.Text(), r.Text(), r.Uvarint(), r.Uvarint()
	version := r.Uvarint()
	s.now, s.audit.seq = r.Varint(), r.Uvarint()
	if rows := min(s.audit.seq, maxAuditRows); rows > 0 { // the number of audit records that follow
		s.audit.rows = make([]model.Audit, 0, rows)
	}
	copy(s.audit.head[:], r.Bytes())
	copy(s.audit.before[:], r.Bytes())
	s.requests.floor, l.full = r.Varint(), r.Text()
	if version < OldestStateVersion || version > StateVersion {
		return fmt.Errorf("it has state version %d, and this binary knows versions %d to %d; start another release", version, OldestStateVersion, StateVersion)
	}
	s.version = int(version)
	if l.full == "" {
		return errors.New("the header has no hash")
	}
	return nil
}

func (l *loader) tenant(r *reader) error {
	l.closeEnvironment()
	t := &tenant{key: r.Text(), name: r.Text(), created: r.Uvarint()}
	if n := len(l.state.tenants); n > 0 && l.state.tenants[n-1].key >= t.key {
		return fmt.Errorf("tenant %q is out of order", t.key)
	}
	l.state.tenants = append(l.state.tenants, t)
	l.state.domain.add(tenantLeaf(t))
	l.state.domain.add(orderLeaf(t))
	return nil
}

func (l *loader) environment(r *reader) error {
	l.closeEnvironment()
	n := len(l.state.tenants)
	if n == 0 {
		return errors.New("an environment record is outside a tenant")
	}
	owner := l.state.tenants[n-1]
	e := newEnvironment(owner.key, r.Text(), r.Text(), l.state.epoch, r.Uvarint())
	e.revision = r.Uvarint()
	l.env, l.parts = e, evaluator.Parts{Epoch: l.state.epoch, Revision: r.Uvarint(), ChangedAt: r.Varint(),
		SegmentRevision: r.Uvarint(), ScopeRevision: r.Uvarint(), ClientRevision: r.Uvarint(), Floor: r.Uvarint()}
	l.tables = newTables()
	// The order leaf covers the whole list, so it is replaced for each environment.
	l.state.domain.remove(orderLeaf(owner))
	owner.environments = append(owner.environments, e)
	l.state.domain.add(orderLeaf(owner))
	l.state.domain.add(environmentLeaf(e))
	return nil
}

// closeEnvironment builds the environment's tables and evaluation snapshot after all its records are read.
func (l *loader) closeEnvironment() {
	if l.env == nil {
		return
	}
	l.tables.fill(l.env)
	l.env.snapshot = evaluator.RestoreSnapshot(l.parts)
	l.env, l.last, l.parts = nil, nil, evaluator.Parts{}
}

// request reads a row of the request table. Rows are saved oldest first, which is also the eviction order.
func (l *loader) request(r *reader) {
	key := r.Text()
	row := new(requestRow)
	copy(row.body[:], r.Bytes())
	row.at, row.idTime, row.revision, row.object = r.Varint(), r.Varint(), r.Uvarint(), r.Uvarint()
	row.items, row.code = uint32(r.Uvarint()), outcomeCode(r.Uvarint())
	if words := r.Text(); words != "" {
		row.errorText = &words
	}
	row.unhashed = l.unhashed(r)
	l.requests.Put(key, row, row.revision)
	l.state.requests.order = append(l.state.requests.order, key)
	if row.errorText != nil {
		l.state.requests.withErrorText = append(l.state.requests.withErrorText, key)
	}
	l.state.rest.add(requestLeaf(key, row))
}

// unhashed reads what writer.unhashed wrote.
func (l *loader) unhashed(r *reader) bool {
	return l.state.version >= sinceUnhashedErrors && r.Uvarint() == 1
}

func (l *loader) audit(r *reader) {
	l.state.audit.rows = append(l.state.audit.rows, model.ReadAudit(r))
}

// stage restores one part of a staged write. The environment may have changed since the part was staged. That is safe, because the
// precomputed results are only a cache for the commit.
func (l *loader) stage(r *reader) error {
	at, part := r.Varint(), r.Bytes()
	c, err := DecodeCommand(part)
	if err != nil {
		return fmt.Errorf("invalid staged part: %w", err)
	}
	stage, ok := c.(Stage)
	if !ok {
		return fmt.Errorf("invalid staged part: expected a stage, found %T", c)
	}
	i := l.state.staged.index(stage.Scope, stage.Change)
	if i < 0 {
		i = len(l.state.staged)
		l.state.staged = append(l.state.staged, &stagedChange{scope: stage.Scope, id: stage.Change})
	}
	e, ok := l.state.Environment(stage.Tenant, stage.Environment)
	if !ok {
		return fmt.Errorf("a staged part is for %s/%s, which does not exist", stage.Tenant, stage.Environment)
	}
	next, err := l.state.staged[i].with(stage, part, at, e, l.state.version, nil)
	if err != nil {
		return fmt.Errorf("invalid staged part: %w", err)
	}
	l.state.staged[i] = next
	l.state.rest.add(stageLeaf(next, stage.Part, part))
	return nil
}

// finish verifies the checksum and the full hash. The checksum detects a corrupt file. The hash is computed from the loaded state, so it
// also detects a mismatch between Save and the loader.
func (l *loader) finish() (*State, error) {
	l.closeEnvironment()
	l.state.requests.rows = l.requests.Done()
	want := l.crc.Sum32()
	var tail [4]byte
	if _, err := io.ReadFull(l.in, tail[:]); err != nil {
		return nil, fmt.Errorf("fsm: load: %w", truncatedError(err))
	}
	if binary.LittleEndian.Uint32(tail[:]) != want {
		return nil, errors.New("fsm: load: the checksum differs: the saved state is damaged; use another snapshot")
	}
	if l.state.full().hex() != l.full {
		return nil, fmt.Errorf("fsm: load: the records hash to %s, the header says %s; use another snapshot", l.state.full().hex(), l.full)
	}
	return l.state, nil
}
