package operations_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
)

func TestEndDates_GuardRestoresExclusion(t *testing.T) {
	t.Parallel()
	exclude := func(f *fixture, date string, options ...*writeOptions) string {
		return f.mustPut(dev, excludingFlag(f.t, enddate.Dates{"acme": date, "globex": ""}), options...).GetGuardId()
	}
	remove := func(f *fixture, options ...*writeOptions) string {
		return f.mustPut(dev, excludingFlag(f.t, enddate.Dates{"globex": ""}), options...).GetGuardId()
	}
	suspend := func(f *fixture) {
		exclude(f, dateIn(1))
		f.apply(fsm.KillRollouts{Scope: dev})
		f.passHours(2)
	}
	for name, c := range map[string]struct {
		write      func(f *fixture, guarded *writeOptions) (guardID string)
		isExcluded bool
	}{
		"dated":                 {func(f *fixture, o *writeOptions) string { exclude(f, ""); return exclude(f, dateIn(1), o) }, true},
		"suspended and removed": {func(f *fixture, o *writeOptions) string { suspend(f); return remove(f, o) }, true},
		"suspended and dated":   {func(f *fixture, o *writeOptions) string { suspend(f); return exclude(f, dateIn(1), o) }, true},
		"suspended and moved": {func(f *fixture, o *writeOptions) string {
			suspend(f)
			moved := excludingFlag(f.t, enddate.Dates{"globex": ""})
			moved.Rules = append(moved.Rules, trialFlag(f.t, `"acme"`).Rules...)
			return f.mustPut(dev, moved, o).GetGuardId()
		}, true},
		"removed before a kill": {func(f *fixture, o *writeOptions) string {
			exclude(f, dateIn(1))
			defer f.apply(fsm.KillRollouts{Scope: dev})
			return remove(f, o)
		}, true},
		"removed before its date": {func(f *fixture, o *writeOptions) string { exclude(f, dateIn(1)); return remove(f, o) }, false},
		"removed by a later write": {func(f *fixture, o *writeOptions) string {
			exclude(f, "")
			defer remove(f)
			return exclude(f, dateIn(1), o)
		}, false},
	} {
		for _, description := range []string{"", "a later edit"} {
			runWithFakeClock(t, name+" "+description, func(t *testing.T, f *fixture) {
				id := c.write(f, &writeOptions{Guard: "2h"})
				f.passHours(1)
				flag := f.storedFlag(dev, "trial")
				flag.Description = description
				f.mustPut(dev, flag)
				f.reloadSnapshot()
				f.failGuard(t, id)
				f.passHours(1)
				require.Equal(t, !c.isExcluded, f.servesOn(dev, "trial", "acme"))
				require.Equal(t, description, f.storedFlag(dev, "trial").Description)
			})
		}
	}
}

func TestEndDates_GuardKeepsLaterMoveOfExpiredKey(t *testing.T) {
	t.Parallel()
	runWithFakeClock(t, "to off", func(t *testing.T, f *fixture) {
		f.mustPut(dev, datedFlag(t, enddate.Dates{"acme": ""}))
		id := f.mustPut(dev, datedFlag(t, enddate.Dates{"acme": dateIn(1)}), &writeOptions{Guard: "2h"}).GetGuardId()
		blocked := excludingFlag(t, enddate.Dates{"acme": ""})
		blocked.Default.Variant = "off"
		f.mustPut(dev, blocked)
		f.passHours(1)
		f.failGuard(t, id)
		require.False(t, f.servesOn(dev, "trial", "acme"))
	})
}

func TestEndDates_FilesKeepExpiryAfterUndoneExtension(t *testing.T) {
	t.Parallel()
	for _, date := range []string{evaluator.NoEndDate, "2090-01-01T00:00:00Z"} {
		for name, extendAndUndo := range map[string]func(*trialWorld){
			"guard": func(w *trialWorld) { w.failGuard(w.t, w.addKey("acme", date, &writeOptions{Guard: "2h"}).GetGuardId()) },
			"commit": func(w *trialWorld) {
				for revision, attempt := w.stored().Revision, 0; attempt < 2; attempt++ {
					w.applyFiles(trialList{"acme": date, "globex": ""})
					require.True(w.t, w.servesOn(dev, "trial", "acme"))
					w.accepted(w.Items.Restore(w.t.Context(), w.request(w.admin), w.item(dev), revision))
				}
			},
		} {
			for seed := range uint64(8) { // flags, and short and long segments
				runWithFakeClock(t, fmt.Sprint(name, " ", date, " ", seed), func(t *testing.T, f *fixture) {
					w, files := newTrialWorld(f, seed), trialList{"acme": "", "globex": ""}
					w.applyFiles(files)
					w.addKey("acme", dateIn(1), nil)
					w.passHours(1)
					extendAndUndo(w)
					w.reloadSnapshot()
					w.applyFiles(files)
					require.False(t, w.servesOn(dev, "trial", "acme"))
					require.True(t, w.servesOn(dev, "trial", "globex"))
				})
			}
		}
	}
}
