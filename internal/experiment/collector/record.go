package collector

import (
	"encoding/binary"
	"time"

	"github.com/hoistflags/hoist/internal/experiment/outcomes"
)

// A record is the form in which an event is stored on disk and sent to other servers. Users are hashes, not IDs. All numbers are big
// endian.
//
//	exposure   1, subject (8 bytes), user (8), unix ms (8), arm (1)
//	outcome    2, subject (8 bytes), user (8), unix ms (8), metric (1), value in millionths (8), event (4)
//	attributes 3, see attributeRecord
//	weight     4, see weightRecord
//
// An exposure with the arm wrongArm was rejected as wrong_variant. Earlier releases skip it, like any arm that a subject lacks.
const (
	wrongArm = 255

	exposureRecord = 1
	outcomeRecord  = 2
	exposureSize   = 1 + 8 + 8 + 8 + 1
	outcomeSize    = exposureSize + 8 + 4

	chunkSize = 128 << 10 // bytes per journal append; the journal accepts at most twice as many
)

func appendRecord(b []byte, kind byte, subject, user uint64, at time.Time, index int) []byte {
	b = binary.BigEndian.AppendUint64(append(b, kind), subject)
	b = binary.BigEndian.AppendUint64(b, user)
	b = binary.BigEndian.AppendUint64(b, uint64(at.UnixMilli()))
	return append(b, byte(index))
}

func appendExposure(b []byte, subject uint64, e outcomes.Exposure) []byte {
	return appendRecord(b, exposureRecord, subject, e.User, e.At, e.Arm)
}

func appendOutcome(b []byte, subject uint64, o outcomes.Outcome) []byte {
	b = appendRecord(b, outcomeRecord, subject, o.User, o.At, o.Metric)
	b = binary.BigEndian.AppendUint64(b, uint64(o.Value))
	return binary.BigEndian.AppendUint32(b, o.Event)
}

// Received counts records from another server or from the journal.
func (c *Collector) Received(records []byte) {
	c.apply(records, func(uint64) bool { return true })
}

// apply counts the records of the subjects that include selects. It is idempotent.
func (c *Collector) apply(b []byte, include func(subject uint64) bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.enforceBudget()
	running := c.running.Load()
	for len(b) >= exposureSize {
		id, user := binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint64(b[9:])
		at, index := time.UnixMilli(int64(binary.BigEndian.Uint64(b[17:]))), int(b[25])
		s := running.byID[id]
		if s == nil {
			c.unknown[id] = true // this server may learn of the subject shortly
		}
		use := s != nil && include(id)
		switch {
		case b[0] == exposureRecord:
			if use && index < len(s.arms) {
				s.account.Expose(outcomes.Exposure{User: user, Arm: index, At: at})
			} else if use && index == wrongArm {
				s.account.MarkWrongArm(user)
			}
			b = b[exposureSize:]
		case b[0] == outcomeRecord && len(b) >= outcomeSize:
			// Earlier outcomes belong to users who are already counted, or to no exposure. At startup the journal may hold days of them,
			// which would not fit in memory.
			if use && index < len(s.metrics) {
				o := outcomes.Outcome{
					User:   user,
					Metric: index,
					At:     at,
					Value:  int64(binary.BigEndian.Uint64(b[26:])),
					Event:  binary.BigEndian.Uint32(b[34:]),
				}
				if at.Add(tolerance).UnixMilli() >= s.metrics[index].Until {
					s.account.RecordOutcome(o)
				}
				if s.weightNeeds(o) {
					s.weight.RecordOutcome(o)
				}
			}
			b = b[outcomeSize:]
		case b[0] == weightRecord && len(b) >= weightRecordSize:
			if use && index < len(s.arms) {
				s.applyWeightRecord(outcomes.Exposure{User: user, Arm: index, At: at}, int(binary.BigEndian.Uint32(b[exposureSize:])))
			}
			b = b[weightRecordSize:]
		case b[0] == attributeRecord:
			attributes, rest, ok := cutAttributes(b[exposureSize:])
			if !ok {
				c.cfg.Logger.Error("an event record is truncated; its attributes are not counted by this server")
			} else if use && index < len(s.arms) {
				s.applyAttributes(outcomes.Exposure{User: user, Arm: index, At: at}, attributes)
			}
			b = rest
		default:
			// The length of an unknown record type is unknown, so the following records cannot be read either.
			c.cfg.Logger.Warn("events of a newer release are not counted by this server; upgrade it")
			return
		}
	}
}

// batch holds events that are counted under one acquisition of the lock.
type batch struct {
	exposures []exposure
	wrongArms []exposure // rejected, but their users count as seen in two variants
	outcomes  []outcome
}

// outcome is a validated outcome for one metric of a subject.
type outcome struct {
	subject *subject
	outcomes.Outcome
	uncorrectedAt time.Time // the sender's time, if sentAt moved the outcome later
}

// results counts the events of a batch by result.
type results map[Result]int

// countBatch adds a batch to the accounts. Only events that change an account are written to the journal and replicated.
func (c *Collector) countBatch(b *batch) results {
	if len(b.exposures)+len(b.wrongArms)+len(b.outcomes) == 0 {
		return nil
	}
	found := results{}
	var kept recordChunks
	c.mu.Lock()
	now := c.cfg.Now()
	for _, e := range b.wrongArms {
		if e.subject.account.MarkWrongArm(e.User) == outcomes.Kept {
			last := kept.last()
			*last = appendExposure(*last, e.subject.id, e.Exposure)
		}
	}
	for _, e := range b.exposures {
		if e.subject.account.DroppedAfter(e.At) {
			found[TooOld]++
			e.subject.intake.rejected[TooOld]++
			continue
		}
		effect := e.subject.account.Expose(e.Exposure)
		if effect == outcomes.Kept || effect == outcomes.OtherArm {
			last := kept.last()
			*last = appendExposure(*last, e.subject.id, e.Exposure)
		}
		if e.exposeAtWeight(&kept) == outcomes.Kept {
			effect = outcomes.Kept
		}
		found[resultOf(effect)]++
		e.keepAttributes(&kept)
	}
	for _, o := range b.outcomes {
		found[o.count(now, &kept)]++
	}
	c.enforceBudget()
	journal := c.journal
	c.mu.Unlock()
	// Append without the lock, so that a slow disk does not block other batches. The order of records does not matter.
	for _, piece := range kept {
		if journal == nil {
			break
		}
		if err := journal.Append(piece); err != nil {
			c.cfg.Logger.Warn("events are counted by this server only, and lost when it stops", "error", err)
		}
	}
	for r, n := range found {
		c.count(r, n)
	}
	return found
}

// attribution is what one account made of an outcome.
type attribution struct {
	outcomes.Outcome // with the time that the account used
	result           Result
	kept             bool
	inWindow         bool
}

// addTo adds an outcome to one account. The caller holds Collector.mu.
func (o outcome) addTo(account *outcomes.Account, now time.Time) attribution {
	if result := o.admit(account, now); result != "" {
		return attribution{Outcome: o.Outcome, result: result}
	}
	effect, match := account.RecordOutcome(o.Outcome), account.Match(o.Outcome)
	a := attribution{Outcome: o.Outcome, result: resultOf(effect), kept: effect == outcomes.Kept, inWindow: match == outcomes.InWindow}
	if a.kept && match == outcomes.BeforeExposure {
		a.result = BeforeExposure // it is kept, because an earlier exposure may still arrive
	}
	return a
}

// count adds an outcome to the accounts and the intake of its subject. The caller holds Collector.mu.
func (o outcome) count(now time.Time, kept *recordChunks) Result {
	s := o.subject
	a := o.addTo(s.account, now)
	if s.weightNeeds(o.Outcome) {
		atWeight := o.addTo(s.weight.Account, now)
		if atWeight.inWindow {
			a, atWeight = atWeight, a
		}
		a.kept = a.kept || atWeight.kept
	}
	switch a.result {
	case TooOld:
		s.intake.rejectOutcome(o.Metric, TooOld, 1)
	case Counted, BeforeExposure, Outside:
		s.addToIntake(a.Outcome)
	}
	if a.kept {
		last := kept.last()
		*last = appendOutcome(*last, s.id, a.Outcome)
	}
	return a.result
}

// recordChunks holds encoded records in chunks that the journal accepts. One event can count for many metrics, so a batch may need several
// chunks.
type recordChunks [][]byte

// last returns the chunk to append the next record to, and starts a new chunk if necessary.
func (c *recordChunks) last() *[]byte {
	if n := len(*c); n == 0 || len((*c)[n-1]) > chunkSize {
		*c = append(*c, nil)
	}
	return &(*c)[len(*c)-1]
}

// resultOf maps an account's effect to a result. It runs for every event and must not allocate.
func resultOf(e outcomes.Effect) Result {
	switch e {
	case outcomes.Kept:
		return Counted
	case outcomes.Outside:
		return Outside
	case outcomes.OtherArm:
		return OtherArm
	case outcomes.LeftOut:
		return LeftOut
	}
	return Repeated
}
