package fsm

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
)

// definitionOrigin describes where a definition came from. The version that an undo writes stores the origin of the restored definition, so
// the undone writes have no influence on later decisions, even after the history has evicted the original. It is immutable.
type definitionOrigin struct {
	revision uint64 // of the write that first stored the definition; 0 if the item never existed

	killed     bool            // the version is the deletion of a killed flag
	kill       *model.Override // that kill; nil before state version 6
	killLifted bool            // the deletion ended the kill, so only an undo restores it

	// The other fields track the automatic writes to a flag. Only fileRecordOf reports what its files had.
	matchesFiles    bool             // the definition itself matches the applied files
	trackingBase    []byte           // otherwise the definition since which automaticWrites are tracked, or nil
	automaticWrites []automaticWrite // the parts that were written automatically since, and not changed again
}

// automaticWrite is the write of a rollout, an experiment or a schedule to one part of a flag.
type automaticWrite struct {
	rolloutTarget string
	revision      uint64
	at            int64
	verb          string
}

// firstRevision returns the revision of the write that first stored the version's definition.
func (v *itemVersion) firstRevision() uint64 {
	if v.origin != nil {
		return v.origin.revision
	}
	return v.Revision
}

// matchesFiles reports whether the version was applied from files, and has no part that they lack.
func (v *itemVersion) matchesFiles() bool {
	return v.Files && (v.origin == nil || v.origin.matchesFiles)
}

// newOrigin returns the origin to store with the item edit's new version, or nil if it follows from the history.
func (d *draft) newOrigin(t *itemEdit) *definitionOrigin {
	o := cmp.Or(t.restoredOrigin(), t.keptOrigin(d.state.index, d.fromFiles && d.differsFromFiles(t)), t.expiryOrigin(d.state.index))
	if d.state.version < stateversion.Undo {
		return o
	}
	if t.after != nil || !model.Killed(t.oldOverrides) {
		return o
	}
	o = &definitionOrigin{revision: cmp.Or(o, &definitionOrigin{revision: d.state.index}).revision, killed: true}
	if d.state.version >= stateversion.ProtectedKills {
		kill := *findKill(t.oldOverrides)
		kill.Result = cmp.Or(kill.Result, model.KillResultOf(t.before.Flag()))
		o.kill, o.killLifted = &kill, t.killLifted
	}
	return o
}

// expiryOrigin returns the origin that an expiry passes on, so that expiries cannot evict the automatic writes which flag files keep. It
// returns nil for another write, and if there are no automatic writes.
func (ie *itemEdit) expiryOrigin(revision uint64) *definitionOrigin {
	if ie.verb != verbExpireFlag {
		return nil
	}
	o := originOf(ie.kind, ie.before.versions)
	o.revision = revision
	return ifElse(len(o.automaticWrites) > 0, o, nil)
}

// isMergedFromFiles reports whether a change request from flag files wrote the version of a flag, together with other writes.
func (v *itemVersion) isMergedFromFiles() bool {
	return !v.Files && !isExpiry(v.Verb) && v.origin != nil && v.origin.revision == v.Revision && v.origin.trackingBase != nil
}

// keptOrigin returns the origin of a flag that an apply has changed while it kept automatic writes, or was merged with later writes. It
// returns nil otherwise. The files had the new definition with the previously applied values in the kept parts.
func (ie *itemEdit) keptOrigin(revision uint64, isMerged bool) *definitionOrigin {
	if len(ie.keptWrites) == 0 && !isMerged || ie.kind != model.ObjectFlag || ie.before == nil || ie.after == nil {
		return nil
	}
	old, previousFlag, files := originOf(ie.kind, ie.before.versions), ie.before.Flag(), ie.flagDefinition()
	o := &definitionOrigin{revision: revision}
	for _, w := range old.automaticWrites {
		if (isMerged || slices.Contains(ie.keptWrites, w.rolloutTarget)) &&
			rolloutTargetText(previousFlag, w.rolloutTarget) == rolloutTargetText(files, w.rolloutTarget) {
			files, o.automaticWrites =
				withTargetServe(files, mustDecode(evaluator.FlagOf(old.trackingBase)), w.rolloutTarget), append(o.automaticWrites, w)
		}
	}
	if len(o.automaticWrites) == 0 && !isMerged {
		return nil
	}
	o.trackingBase = files.Canonical()
	return o
}

// originOf returns the origin of the newest version in a history.
func originOf(kind model.ObjectKind, history []*itemVersion) *definitionOrigin {
	if len(history) == 0 {
		return &definitionOrigin{}
	}
	var o definitionOrigin
	if kind == model.ObjectFlag {
		from := len(history) - 1
		for from > 0 && !history[from].Files && history[from].origin == nil && history[from].Record != nil {
			from--
		}
		if first := history[from]; first.matchesFiles() && first.Record != nil {
			o.matchesFiles = true
		} else if first.origin != nil {
			o = *first.origin
		}
		for i := from + 1; i < len(history); i++ {
			o = o.afterWrite(history[i-1], history[i])
		}
	}
	o.revision = history[len(history)-1].firstRevision()
	return &o
}

// afterWrite returns the origin of a flag's version, given that of the previous one. For a flag that was never applied from files, the
// definition before its first automatic write is the base.
func (o definitionOrigin) afterWrite(previous, v *itemVersion) definitionOrigin {
	if previous.Record == nil {
		return definitionOrigin{}
	}
	if o.matchesFiles || o.trackingBase == nil && v.isAutomatic() {
		o.matchesFiles, o.trackingBase = false, previous.Record
	}
	if !v.isAutomatic() && len(o.automaticWrites) == 0 {
		return o
	}
	previousFlag, is := mustDecode(evaluator.FlagOf(previous.Record)), mustDecode(evaluator.FlagOf(v.Record))
	changed := func(rolloutTarget string) bool {
		return rolloutTargetText(previousFlag, rolloutTarget) != rolloutTargetText(is, rolloutTarget)
	}
	o.automaticWrites = slices.DeleteFunc(slices.Clone(o.automaticWrites), func(w automaticWrite) bool { return changed(w.rolloutTarget) })
	for _, rolloutTarget := range rolloutTargets(is) {
		if v.isAutomatic() && changed(rolloutTarget) {
			o.automaticWrites = append(o.automaticWrites, automaticWrite{
				rolloutTarget: rolloutTarget,
				revision:      v.Revision,
				at:            v.At,
				verb:          v.Verb,
			})
		}
	}
	return o
}

// encode returns the form of the origin in snapshots and hashes. It is empty for nil.
func (o *definitionOrigin) encode() []byte {
	if o == nil {
		return nil
	}
	if o.kill != nil {
		return appendBytes(appendString(binary.AppendUvarint(nil, o.revision), ifElse(o.killLifted, "lifted", "kill")), mustEncode(o.kill))
	}
	b := appendBytes(appendString(binary.AppendUvarint(nil, o.revision), ifElse(o.matchesFiles, "files", ifElse(o.killed, "killed", ""))),
		o.trackingBase)
	for _, w := range o.automaticWrites {
		b = appendString(binary.AppendVarint(binary.AppendUvarint(appendString(b, w.rolloutTarget), w.revision), w.at), w.verb)
	}
	return b
}

// readOrigin reads the output of definitionOrigin.encode, which snapshots have since state version 5.
func (l *snapshotLoader) readOrigin(outer *recordReader) *definitionOrigin {
	if l.state.version < stateversion.Undo {
		return nil
	}
	r := recordReader{Rest: outer.Bytes()}
	if len(r.Rest) == 0 {
		return nil
	}
	revision, mark := r.Uvarint(), r.Name()
	o := &definitionOrigin{revision: revision, matchesFiles: mark == "files", killed: mark == "killed"}
	if mark == "kill" || mark == "lifted" {
		o.killed, o.killLifted, o.kill = true, mark == "lifted", &model.Override{}
		r.Failed = json.Unmarshal(r.Bytes(), o.kill, json.RejectUnknownMembers(true)) != nil || r.Failed
	} else if applied := r.Bytes(); len(applied) > 0 {
		o.trackingBase = slices.Clone(applied)
		r.Failed = r.Failed || checkRecord(model.ObjectFlag, applied) != nil
	}
	for len(r.Rest) > 0 && !r.Failed {
		o.automaticWrites = append(o.automaticWrites, automaticWrite{
			rolloutTarget: r.Text(),
			revision:      r.Uvarint(),
			at:            r.Varint(),
			verb:          r.Name(),
		})
	}
	outer.Failed = outer.Failed || r.Failed
	return o
}

func (w *snapshotWriter) writeOrigin(o *definitionOrigin) *snapshotWriter {
	if w.version < stateversion.Undo {
		return w
	}
	return w.writeBytes(o.encode())
}
