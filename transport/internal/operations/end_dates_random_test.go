package operations_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// The random test gives keys end dates, copies them by every path, and compares what users are served and forecast with a model.

var trialKeys = []string{"acme", "globex", "hooli", "initech"}

// trialList is the model of one flag or segment: its keys, each with its date or "".
type trialList = enddate.Dates

// trialWorld edits one item in dev and staging. The flag "trial" serves "on" to the keys of that item.
type trialWorld struct {
	*fixture
	random   *rand.Rand
	object   model.ObjectKind
	padding  []string // further keys of a segment, which make its edits deltas
	lists    map[model.Scope]trialList
	versions []trialVersion // of dev
	files    trialList      // as last applied to dev
	removed  trialList      // the keys of files that were removed in dev while they had a date that files lacks
	previous trialList      // of dev, at the last call of trackRemovedKeys
}

type trialVersion struct {
	revision uint64
	list     trialList
}

func TestEndDates_RandomCopies(t *testing.T) {
	t.Parallel()
	for _, seed := range proptest.Seeds(t, 12) {
		runWithFakeClock(t, fmt.Sprint(seed), func(t *testing.T, f *fixture) {
			w := newTrialWorld(f, seed)
			steps := []func(){w.putRandomList, w.putRandomList, w.wait, w.wait, w.restore, w.promote, w.addByRequest, w.applyEditedFiles,
				w.applyUnchangedFiles, w.export, w.revertEnvironment, w.revertByGuard, w.reloadSnapshot, w.editOneKey, w.scheduleEnd}
			for range 50 {
				next := w.random.IntN(len(steps))
				steps[next]()
				t.Logf("%s: step %d gives %v, with the files %v", dateIn(0), next, w.lists, w.files)
				w.check()
			}
		})
	}
}

func newTrialWorld(f *fixture, seed uint64) *trialWorld {
	w := &trialWorld{fixture: f, random: rand.New(rand.NewPCG(seed, 0)), object: model.ObjectFlag,
		lists: map[model.Scope]trialList{}, removed: trialList{}}
	if w.random.IntN(2) == 0 {
		w.object = model.ObjectSegment
	}
	if w.random.IntN(4) == 0 {
		w.padding = hourlyTrials(1100).Keys()
	}
	for _, scope := range []model.Scope{dev, staging} {
		f.apply(fsm.SetPolicy{Scope: scope, Policy: model.Policy{RequiredApprovals: new(0)}})
		if w.put(scope, nil, nil); w.object == model.ObjectSegment {
			flag := trialFlag(f.t, `"trial"`)
			flag.Rules[0].ID, flag.Rules[0].If[0].Attribute, flag.Rules[0].If[0].Operator = "members", "", evaluator.OpSegment
			f.putFlags(scope, flag)
		}
	}
	w.check()
	return w
}

func (w *trialWorld) item(scope model.Scope) operations.ItemRef {
	return operations.ItemRef{Scope: scope, Object: w.object, Key: "trial"}
}

func (w *trialWorld) stored() *fsm.FlagRecord {
	_, record, err := operations.FindItem(w.state(), w.item(dev))
	require.NoError(w.t, err)
	return record
}

func (w *trialWorld) definition(list trialList) enddate.Item {
	flag := datedFlag(w.t, list)
	if w.object == model.ObjectFlag {
		return enddate.Of(flag)
	}
	return enddate.Of(&evaluator.Segment{Key: "trial", Include: append(list.Keys(), w.padding...), Until: flag.Until})
}

func (w *trialWorld) put(scope model.Scope, list trialList, options *writeOptions) *hoistv1.Receipt {
	it := w.definition(list)
	if it.Flag != nil {
		return w.mustPut(scope, it.Flag, options)
	}
	return w.accepted(w.Items.PutSegment(w.t.Context(), w.request(w.admin, options), scope, it.Segment))
}

func (w *trialWorld) applyRecord(scope model.Scope, record []byte) *hoistv1.ApplyResponse {
	if w.object == model.ObjectFlag {
		return w.mustApplyFiles(scope, &hoistv1.Manifest{Flags: [][]byte{record}})
	}
	return w.mustApplyFiles(scope, &hoistv1.Manifest{Segments: [][]byte{record}})
}

func (w *trialWorld) randomKey() string { return trialKeys[w.random.IntN(len(trialKeys))] }

func (w *trialWorld) randomDate() string {
	return []string{"", "", evaluator.NoEndDate, dateIn(-1), dateIn(1), dateIn(1), dateIn(2), dateIn(4)}[w.random.IntN(8)]
}

func (w *trialWorld) randomList() trialList {
	list := trialList{}
	for range w.random.IntN(6) {
		list[w.randomKey()] = w.randomDate()
	}
	return list
}

func unexpired(list trialList) trialList {
	return list.Filter(func(key string) bool { return list[key] == "" || list[key] > dateIn(0) })
}

// writtenOver returns a written list with the stored dates that it omits.
func writtenOver(list, stored trialList) trialList {
	result := trialList{}
	for key, date := range list {
		result[key] = strings.TrimPrefix(cmp.Or(date, stored[key]), evaluator.NoEndDate)
	}
	return result
}

// store records a write to dev. The cluster must remember the past date that it gives to a listed key.
func (w *trialWorld) store(written trialList) {
	for key, date := range w.definition(w.lists[dev]).Listed(written.Due(time.Now().UnixMilli())) {
		require.Equal(w.t, date, w.unversionedDates()[key], key)
	}
	w.lists[dev] = unexpired(written)
}

// unversionedDates is not modelled, because what an undo adds to it depends on the length of the history.
func (w *trialWorld) unversionedDates() trialList {
	return w.state().UnversionedEndDates(w.env(dev), w.object, "trial")
}

func (w *trialWorld) check() {
	for scope, list := range w.lists {
		for _, key := range trialKeys {
			_, isListed := list[key]
			require.Equal(w.t, isListed, w.servesOn(scope, "trial", key), "%s in %s", key, scope.Environment)
		}
		key, hours := w.randomKey(), 1+w.random.IntN(4)
		date, isListed := list[key]
		require.Equal(w.t, isListed && (date == "" || date > dateIn(hours)), w.willServeOn(scope, "trial", key, hours), "forecast of %s",
			key)
	}
	w.trackRemovedKeys()
	w.versions = append(w.versions, trialVersion{w.stored().Revision, w.lists[dev]})
}

func (w *trialWorld) trackRemovedKeys() {
	for key, date := range w.previous {
		if declared, isInFiles := w.files[key]; isInFiles && declared != date {
			w.removed[key] = date
		}
	}
	for key := range w.lists[dev].With(w.unversionedDates()) {
		delete(w.removed, key)
	}
	w.previous = w.lists[dev]
}

func (w *trialWorld) wait() {
	w.trackRemovedKeys()
	w.passHours(1)
	w.lists[dev], w.lists[staging] = unexpired(w.lists[dev]), unexpired(w.lists[staging])
	w.trackRemovedKeys()
}

func (w *trialWorld) putRandomList() {
	list := w.randomList()
	w.put(dev, list, nil)
	w.store(writtenOver(list, w.lists[dev]))
}

func (w *trialWorld) addKey(key, date string, options *writeOptions) *hoistv1.Receipt {
	if w.object == model.ObjectFlag {
		return w.put(dev, w.lists[dev].With(trialList{key: date}), options)
	}
	edit := fsm.EditMembers{Scope: dev, Key: "trial", Add: []string{key}, Until: date}
	return w.accepted(w.Items.EditMembers(w.t.Context(), w.request(w.admin, options), edit))
}

func (w *trialWorld) editOneKey() {
	key, date := w.randomKey(), w.randomDate()
	w.addKey(key, date, nil)
	w.store(writtenOver(w.lists[dev].With(trialList{key: date}), w.lists[dev]))
}

func (w *trialWorld) scheduleEnd() {
	key, hours := w.randomKey(), 1+w.random.IntN(3)
	if _, isListed := w.lists[dev][key]; isListed && w.object == model.ObjectFlag {
		w.apply(endSchedule(dev, key, hours))
		w.lists[dev] = w.lists[dev].With(trialList{key: dateIn(hours)})
	}
}

func (w *trialWorld) restore() {
	v := w.versions[max(len(w.versions)-1-w.random.IntN(5), 0)]
	w.accepted(w.Items.Restore(w.t.Context(), w.request(w.admin), w.item(dev), v.revision))
	w.store(v.list)
}

func (w *trialWorld) revertEnvironment() {
	point, list := strconv.FormatUint(w.state().Index(), 10), w.lists[dev]
	w.putRandomList()
	w.wait()
	_, err := w.History.Revert(w.t.Context(), w.request(w.admin), dev, point)
	require.NoError(w.t, err)
	w.store(list)
}

// revertByGuard removes all keys, and fails the guard of that write an hour later.
func (w *trialWorld) revertByGuard() {
	if list := w.lists[dev]; len(list) > 0 {
		id := w.put(dev, nil, &writeOptions{Guard: "2h"}).GetGuardId()
		w.lists[dev] = nil
		w.wait()
		w.failGuard(w.t, id)
		w.store(list)
	}
}

func (w *trialWorld) promote() {
	id, replaced := w.promoteAll(dev, staging), w.lists[staging]
	w.moveChange(w.admin, id, fsm.ChangeActionApply)
	if w.lists[staging] = w.lists[dev]; w.random.IntN(2) == 0 {
		w.wait()
		w.moveChange(w.admin, id, fsm.ChangeActionRollback)
		w.lists[staging] = unexpired(replaced)
	}
}

// addByRequest adds a key through a request, while another key is edited and time passes.
func (w *trialWorld) addByRequest() {
	key, other, date := w.randomKey(), w.randomKey(), dateIn(1+w.random.IntN(3))
	if _, isListed := w.lists[dev][key]; isListed {
		return
	}
	id := w.addKey(key, date, &writeOptions{ChangeTitle: key}).GetChangeId()
	if other != key {
		w.addKey(other, dateIn(1), nil)
		w.lists[dev] = w.lists[dev].With(trialList{other: dateIn(1)})
	}
	w.wait()
	w.moveChange(w.admin, id, fsm.ChangeActionApply)
	w.store(w.lists[dev].With(trialList{key: date}))
}

// export empties the item in staging, and fills it from the record of dev.
func (w *trialWorld) export() {
	w.applyRecord(staging, w.definition(nil).Canonical())
	w.applyRecord(staging, w.stored().Record)
	w.lists[staging] = w.lists[dev]
}

func (w *trialWorld) applyEditedFiles()    { w.applyFiles(w.randomList()) }
func (w *trialWorld) applyUnchangedFiles() { w.applyFiles(w.files) }

func (w *trialWorld) applyFiles(sent trialList) {
	files := sent.With(w.files.Filter(func(key string) bool { // deleting a date that has passed is no edit
		date, isSent := sent[key]
		_, isListed := w.lists[dev][key]
		return isSent && date == "" && !isListed && w.files[key] != "" && w.files[key] <= dateIn(0)
	}))
	former := w.definition(w.files).Listed(w.definition(files).Undated(w.unversionedDates()))
	stored := w.definition(w.files).Listed(unexpired(w.removed.With(former))).With(w.lists[dev])
	written := files.Filter(func(key string) bool {
		_, isListed := stored[key]
		declared, wasInFiles := w.files[key]
		return isListed || former[key] == "" && (w.removed[key] == "" || !wasInFiles || declared != files[key])
	})
	undeclared := stored.Filter(func(key string) bool { return w.files[key] != stored[key] })
	w.applyRecord(dev, w.definition(sent).Canonical())
	require.Empty(w.t, w.applyRecord(dev, w.definition(sent).Canonical()).GetChanges(), "the second apply of %v", files)
	w.lists[dev] = unexpired(writtenOver(written, undeclared))
	w.trackRemovedKeys()
	w.files = files
}
