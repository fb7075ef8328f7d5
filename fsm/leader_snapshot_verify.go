package fsm

import (
	"encoding/binary"
	"fmt"
	"io"

	"github.com/hoistflags/hoist/fsm/model"
)

// recordMemoryFactor estimates the memory that decoding and compiling a record takes, as a multiple of its size.
const recordMemoryFactor = 8

// SnapshotSummary holds what the methods of the same names return for the state in a snapshot.
type SnapshotSummary struct {
	Size       int64
	DomainHash string
}

// SummarizeSnapshot describes the state in a snapshot, or returns the error that Store.Load would return, without building the state. It
// runs the loader on one record at a time and drops the result, so it needs little more memory than the largest record.
//
// Definitions that were last written at or before the revision loadedUpTo are known to compile, and are only hashed. reserve is called
// with the estimated bytes of memory whenever that estimate grows. Its error ends the verification and is returned unchanged.
func SummarizeSnapshot(r io.Reader, loadedUpTo uint64, reserve func(bytes int64) error) (SnapshotSummary, error) {
	v := &snapshotVerifier{snapshotLoader: newSnapshotLoader(r), loadedUpTo: loadedUpTo}
	v.dropsItems = true
	if err := v.verify(reserve); err != nil {
		return SnapshotSummary{}, err
	}
	return SnapshotSummary{Size: v.state.Size(), DomainHash: v.state.DomainHash()}, nil
}

func (v *snapshotVerifier) verify(reserve func(bytes int64) error) error {
	if err := v.readPreamble(); err != nil {
		return fmt.Errorf("fsm: load: %w", err)
	}
	var reserved int64
	for {
		if needed := v.memoryForNextRecord(); needed > reserved {
			if err := reserve(needed); err != nil {
				return err
			}
			reserved = needed
		}
		kind, body, err := v.readRecord()
		if err == nil && kind != recordEnd {
			err = v.verifyRecord(kind, body)
		}
		if err != nil {
			return fmt.Errorf("fsm: load: %w", err)
		}
		if kind == recordEnd {
			v.dropEnvironmentContent()
			_, err := v.finish()
			return err
		}
	}
}

// snapshotVerifier is a loader that keeps only the hash sums, and what the following records refer to.
type snapshotVerifier struct {
	*snapshotLoader
	loadedUpTo       uint64
	emptyEnvironment Environment // the current environment, as its own record left it
	newestItem       pendingItem // the flag or segment to which following overrides belong
	retainedBytes    int64       // size of the records that are kept, such as tokens
	fields           recordReader
}

// memoryForNextRecord estimates the bytes of memory that are in use while the next record is verified.
func (v *snapshotVerifier) memoryForNextRecord() int64 {
	bytes := v.retainedBytes
	if header, _ := v.input.Peek(1 + binary.MaxVarintLen64); len(header) > 1 { // readRecord reports a short read
		size, _ := binary.Uvarint(header[1:])
		bytes += int64(min(size, 1<<40))
	}
	for _, staged := range v.state.stagedWrites {
		for _, fragment := range staged.fragments {
			bytes += int64(len(fragment))
		}
	}
	return recordMemoryFactor * bytes
}

func (v *snapshotVerifier) verifyRecord(kind byte, body []byte) error {
	v.fields = recordReader{Rest: body, Names: v.internedNames}
	switch kind {
	case recordRequest:
		v.state.restSum.add(requestLeaf(v.readRequest(&v.fields)))
		return checkConsumed(kind, &v.fields)
	case recordOverride, recordEffect, recordSchedule:
		if err := v.compileNewestFlag(); err != nil {
			return err
		}
	case recordOverrideSet:
	default:
		v.dropEnvironmentContent()
	}
	if err := v.addRecord(kind, &v.fields); err != nil {
		return err
	}
	if err := checkConsumed(kind, &v.fields); err != nil {
		return err
	}
	switch {
	case len(v.queuedItems) > 0:
		return v.verifyQueuedItem()
	case kind == recordEnvironment:
		v.emptyEnvironment = *v.env
	case kind == recordAudit:
		v.state.audit.events = v.state.audit.events[:0]
	case kind == recordStage:
		for _, staged := range v.state.stagedWrites {
			staged.parts = nil
		}
	case kindOfRecord(kind).save == nil && !belongsToEnvironment(kind):
		v.retainedBytes += int64(len(body))
	}
	return nil
}

// dropEnvironmentContent drops all objects that were read into the current environment.
func (v *snapshotVerifier) dropEnvironmentContent() {
	if v.env != nil {
		*v.env = v.emptyEnvironment
	}
	v.newestItem, v.lastItem, v.snapshotParts.Flags, v.snapshotParts.Tombstones = pendingItem{}, nil, nil, nil
}

// verifyQueuedItem takes the flag or segment that was just read from the loader's queue, and adds it to the hash sums only.
func (v *snapshotVerifier) verifyQueuedItem() error {
	v.newestItem, v.queuedItems[0], v.queuedItems = v.queuedItems[0], pendingItem{}, v.queuedItems[:0]
	p := &v.newestItem
	err := p.link()
	if err == nil && p.item.Revision > v.loadedUpTo {
		err = p.compile()
	}
	if err != nil {
		return fmt.Errorf("%s %q: %w", p.kind, p.item.Key, err)
	}
	p.computeSums(v.env)
	v.state.domainSum.add(p.domainSum)
	v.state.restSum.add(p.restSum)
	v.lastItem = p.item
	return nil
}

// compileNewestFlag provides the compiled flag that loadOverride replaces. loadOverride reports an override that follows no flag.
func (v *snapshotVerifier) compileNewestFlag() error {
	p := &v.newestItem
	if p.kind != model.ObjectFlag || len(v.snapshotParts.Flags) > 0 {
		return nil
	}
	if p.flag == nil {
		if err := p.compile(); err != nil {
			return fmt.Errorf("%s %q: %w", p.kind, p.item.Key, err)
		}
	}
	v.snapshotParts.Flags = append(v.snapshotParts.Flags, p.flag)
	return nil
}
