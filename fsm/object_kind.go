package fsm

import "github.com/hoistflags/hoist/fsm/model"

// objectKind describes one model.ObjectKind. Released log entries depend on the differences between the rows, so a row changes only behind
// a state version.
type objectKind struct {
	name       model.ObjectKind
	tenantWide bool // belongs to a tenant and to no environment
	isItem     bool // is a flag or segment, with a definition, an owner and a history

	// find returns an object and whether it exists. It is nil for tenant-wide kinds, whose commands check their own revisions.
	find                    func(e *Environment, key string) (objectInfo, bool)
	usesEnvironmentRevision bool // an existing object has no revision of its own
	missingUsesEnvironment  bool // a missing object has the environment's revision instead of 0
	receiptUsesFlag         bool // without an own revision, a receipt has that of a flag with the same key; do not set it for a new kind
	conflicts               conflictRule

	belongsToFlag bool // has the scope and the owner of objectInfo.flag
	matchesScope  bool // the terms of a scope can match it; a kind with neither field needs an unscoped token
	// appendSubjects, if set, decides which subjects must be in the scope of a command on this kind.
	appendSubjects func(list []scopeSubject, e *Environment, c Command) []scopeSubject

	recordType byte
	// save writes an environment's objects of this kind. It is nil for environments and tenant-wide kinds, which State.Save writes.
	save      func(e *Environment, w *snapshotWriter)
	hasImages bool // its records share bytes with histories, so they are saved after the histories of deleted items
	load      func(l *snapshotLoader, r *recordReader) error
}

// objectInfo is what objects of different kinds have in common.
type objectInfo struct {
	revision  uint64
	flag      string // set if the kind has belongsToFlag
	updatedBy string // set if the kind has conflictByRevision
}

// conflictRule decides which later writes to an object conflict with a change request that names it.
type conflictRule uint8

const (
	conflictNever      conflictRule = iota // launches have their own rule; see launchConflict
	conflictByHistory                      // a later version, including a deletion
	conflictByRevision                     // a later revision of an object that still exists
)

// objectKinds has one row per kind. The order of the rows is the order of an environment's records in a snapshot.
var objectKinds = [...]objectKind{
	{
		name: model.ObjectSegment, isItem: true, find: findSegment, conflicts: conflictByHistory, matchesScope: true,
		recordType: recordSegment, save: (*Environment).saveSegments, load: (*snapshotLoader).loadSegment,
	},
	{
		name: model.ObjectFlag, isItem: true, find: findFlag, conflicts: conflictByHistory, matchesScope: true,
		recordType: recordFlag, save: (*Environment).saveFlags, load: (*snapshotLoader).loadFlag,
	},
	{
		name: model.ObjectRollout, find: findRollout, missingUsesEnvironment: true, receiptUsesFlag: true, belongsToFlag: true,
		recordType: recordRollout, save: (*Environment).saveRollouts, load: (*snapshotLoader).loadRollout,
	},
	{
		name: model.ObjectMetric, find: findMetric, usesEnvironmentRevision: true, matchesScope: true,
		recordType: recordMetric, save: (*Environment).saveMetrics, load: (*snapshotLoader).loadMetric,
	},
	{
		name: model.ObjectExperiment, find: findExperiment, belongsToFlag: true,
		recordType: recordExperiment, save: (*Environment).saveExperiments, load: (*snapshotLoader).loadExperiment,
	},
	{
		name: model.ObjectRoute, find: findRoute, conflicts: conflictByRevision, belongsToFlag: true,
		recordType: recordRoute, save: (*Environment).saveRoutes, load: (*snapshotLoader).loadRoute,
	},
	{
		name: model.ObjectTemplate, find: findTemplate, conflicts: conflictByRevision,
		matchesScope: true, appendSubjects: appendTemplateSubject,
		recordType: recordTemplate, save: (*Environment).saveTemplates, load: (*snapshotLoader).loadTemplate,
	},
	{
		name: model.ObjectChange, find: findChange, missingUsesEnvironment: true, receiptUsesFlag: true, appendSubjects: appendNoSubjects,
		recordType: recordChange, save: (*Environment).saveChanges, hasImages: true, load: (*snapshotLoader).loadChange,
	},
	{
		name: model.ObjectGuard, find: findGuard, usesEnvironmentRevision: true, missingUsesEnvironment: true, receiptUsesFlag: true,
		appendSubjects: appendGuardSubjects,
		recordType:     recordGuard, save: (*Environment).saveGuards, hasImages: true, load: (*snapshotLoader).loadGuard,
	},
	{
		// An environment has no history. conflictByHistory finds that of a flag with the environment's key.
		name: model.ObjectEnvironment, find: findEnvironment, conflicts: conflictByHistory,
		recordType: recordEnvironment, load: (*snapshotLoader).loadEnvironment,
	},
	{name: model.ObjectTenant, tenantWide: true, recordType: recordTenant, load: (*snapshotLoader).loadTenant},
	{name: model.ObjectToken, tenantWide: true, recordType: recordToken, load: (*snapshotLoader).loadToken},
	{
		name:       model.ObjectNotification,
		tenantWide: true,
		recordType: recordNotificationTarget,
		load:       (*snapshotLoader).loadNotificationTarget,
	},
}

// unknownKind stands in for a kind without a row. It has no objects and is in no scope.
var unknownKind objectKind

// kindNamed returns the row of a kind. A scan finds flags and segments faster than a map would.
func kindNamed(name model.ObjectKind) *objectKind {
	for i := range objectKinds {
		if objectKinds[i].name == name {
			return &objectKinds[i]
		}
	}
	return &unknownKind
}

// kindOfRecord returns the row of the kind that a snapshot record holds, or unknownKind if it holds no object.
func kindOfRecord(recordType byte) *objectKind {
	for i := range objectKinds {
		if objectKinds[i].recordType == recordType {
			return &objectKinds[i]
		}
	}
	return &unknownKind
}

// lookup is find for any kind.
func (k *objectKind) lookup(e *Environment, key string) (objectInfo, bool) {
	if k.find == nil {
		return objectInfo{}, false
	}
	return k.find(e, key)
}

// currentRevision returns the revision that a conditional write of the object must expect.
func (k *objectKind) currentRevision(e *Environment, key string) uint64 {
	o, exists := k.lookup(e, key)
	if exists && k.usesEnvironmentRevision || !exists && k.missingUsesEnvironment {
		return e.revision
	}
	return o.revision
}

// receiptRevision returns the object's revision for the receipt of the entry at index. For a deleted object it is that index.
func (k *objectKind) receiptRevision(e *Environment, key string, index uint64) uint64 {
	if o, exists := k.lookup(e, key); exists && !k.usesEnvironmentRevision {
		return o.revision
	}
	if k.receiptUsesFlag {
		if it, ok := e.item(k.name, key); ok { // searches the flags for any kind but a segment
			return it.Revision
		}
	}
	return index
}

// saveObjects writes the environment's objects of the kinds with or without images.
func (e *Environment) saveObjects(w *snapshotWriter, withImages bool) {
	for i := range objectKinds {
		if k := &objectKinds[i]; k.save != nil && k.hasImages == withImages {
			k.save(e, w)
		}
	}
}

func findFlag(e *Environment, key string) (objectInfo, bool) {
	return findItem(e, model.ObjectFlag, key)
}

func findSegment(e *Environment, key string) (objectInfo, bool) {
	return findItem(e, model.ObjectSegment, key)
}

func findItem(e *Environment, kind model.ObjectKind, key string) (objectInfo, bool) {
	if it, ok := e.item(kind, key); ok {
		return objectInfo{revision: it.Revision}, true
	}
	return objectInfo{}, false
}

func findRollout(e *Environment, id string) (objectInfo, bool) {
	if r, ok := e.Rollout(id); ok {
		return objectInfo{revision: r.Revision, flag: r.Flag}, true
	}
	return objectInfo{}, false
}

func findMetric(e *Environment, key string) (objectInfo, bool) {
	_, ok := e.Metric(key)
	return objectInfo{}, ok
}

func findExperiment(e *Environment, key string) (objectInfo, bool) {
	if x, ok := e.Experiment(key); ok {
		return objectInfo{revision: x.Revision, flag: x.Flag}, true
	}
	return objectInfo{}, false
}

func findRoute(e *Environment, key string) (objectInfo, bool) {
	if r, ok := e.Route(key); ok {
		return objectInfo{revision: r.Revision, flag: r.Flag, updatedBy: r.UpdatedBy.ID}, true
	}
	return objectInfo{}, false
}

func findTemplate(e *Environment, key string) (objectInfo, bool) {
	if r, ok := e.TemplateRecord(key); ok {
		return objectInfo{revision: r.Revision, updatedBy: r.UpdatedBy.ID}, true
	}
	return objectInfo{}, false
}

func findChange(e *Environment, id string) (objectInfo, bool) {
	if c, ok := e.Change(id); ok {
		return objectInfo{revision: c.Revision}, true
	}
	return objectInfo{}, false
}

func findGuard(e *Environment, id string) (objectInfo, bool) {
	_, ok := e.Guard(id)
	return objectInfo{}, ok
}

func findEnvironment(e *Environment, _ string) (objectInfo, bool) {
	return objectInfo{revision: e.revision}, true
}
