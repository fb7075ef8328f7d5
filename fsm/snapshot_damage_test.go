package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestLoad_NamesTheDamagedRecord(t *testing.T) {
	const effectRecord, freezeRecord, changeRecord, guardRecord = 13, 15, 23, 75
	n := nodeWithGuardTemplateAndFlagsAB(t)
	n.putFlags(flagServingOff("f"))
	n.mustApply(putSegmentCommand(t, `{"key":"s","include":["ann"],"rules":[{"if":[{"attribute":"a","operator":"exists"}]}]}`))
	n.startRollout(planForFlagF(t, stepsWithManualHold))
	guard := n.applyWithOneMinuteGuard(editDescriptionCommand(t, "a", "1"))
	change := n.openChangeAsUser("ann", dev, changeRequestCommand(fsm.SetEnabled{Key: "b"}))
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "holidays"})
	records := splitSnapshot(n.saveSnapshot())
	records = records[:len(records)-1]
	require.NoError(t, loadRecords(records...))

	for name, c := range map[string]struct {
		kind           byte
		old, new, want string
	}{
		"guard":                     {guardRecord, `"status"`, `"statuz"`, "invalid guard record"},
		"overrides of a guard":      {guardRecord, "\x02{}", "\x02{]", "guard " + guard + ": "},
		"earlier flag of a guard":   {guardRecord, `"variants"`, `"variantz"`, "invalid saved image of flag/a"},
		"freeze":                    {freezeRecord, `"reason"`, `"reazon"`, "invalid freeze record"},
		"override":                  {effectRecord, `{"`, `["`, `an override of flag "f"`},
		"change request":            {changeRecord, `"title"`, `"titel"`, "invalid change request record"},
		"commands of a request":     {changeRecord, `"commands"`, `"commandz"`, "change " + change + ": "},
		"segment with invalid JSON": {segmentRecord, `"rules":[`, `"rules":]`, `segment "s"`},
		"segment with invalid rule": {segmentRecord, `"exists"`, `"exizts"`, `segment "s"`},
	} {
		t.Run(name, func(t *testing.T) {
			damaged := slices.Clone(records)
			r := &damaged[slices.IndexFunc(damaged, func(r savedRecord) bool { return r.kind == c.kind })]
			require.Contains(t, string(r.body), c.old)
			r.body = bytes.Replace(r.body, []byte(c.old), []byte(c.new), 1)
			require.ErrorContains(t, loadRecords(damaged...), c.want)
		})
	}
	t.Run("guard without its written definition", func(t *testing.T) {
		damaged := slices.Clone(records)
		r := &damaged[slices.IndexFunc(damaged, func(r savedRecord) bool { return r.kind == guardRecord })]
		written := bytes.LastIndex(r.body, []byte("\x01\x04flag\x01a")) // the record ends with a list of one definition
		require.Positive(t, written)
		r.body = append(slices.Clone(r.body[:written]), 0)
		require.ErrorContains(t, loadRecords(damaged...), "guard "+guard+": the written definitions are incomplete")
	})
	t.Run("truncated change request", func(t *testing.T) {
		damaged := slices.Clone(records)
		r := &damaged[slices.IndexFunc(damaged, func(r savedRecord) bool { return r.kind == changeRecord })]
		r.body = r.body[:len(r.body)-1]
		require.ErrorContains(t, loadRecords(damaged...), "unexpected fields")
	})
}

func TestLoad_RejectsMemberEditWithDamagedBase(t *testing.T) {
	for want, deleted := range map[string]bool{`segment "staff"`: false, "invalid history of deleted segment/staff": true} {
		n, segment := nodeWithStaffSegmentOfSize(t, 5000)
		n.mustApply(fsm.EditMembers{Scope: dev, Key: segment.Key, Add: []string{"added"}})
		if deleted {
			n.mustApply(fsm.DeleteSegment{Scope: dev, Key: segment.Key})
		}
		saved := n.saveSnapshot()
		saved[bytes.Index(saved, []byte(`"include":["`))+len(`"include":["`)] = '!'
		require.ErrorContains(t, fsm.NewStore().Load(withChecksum(saved)), want)
	}
}

func TestDecodeCommand_RejectsDamagedBodies(t *testing.T) {
	n := newNode(t)
	segment := bytes.Replace(n.encode(putSegmentCommand(t, segmentJSON("s"))), []byte(`"segment"`), []byte(`"segmend"`), 1)
	_, err := fsm.DecodeCommand(segment)
	require.Equal(t, model.KindMalformed, errorKind(err))
	require.ErrorContains(t, err, "segmend")

	// The header of a stage with the flag for compression, and a Zstandard frame with the uncompressed block "x".
	stage := append(n.encode(fsm.Stage{Scope: dev, Change: "c"})[:2:2], "\x01\x28\xb5\x2f\xfd\x20\x01\x09\x00\x00x"...)
	_, err = fsm.DecodeCommand(stage)
	require.Equal(t, model.KindMalformed, errorKind(err))
}

// Flags are compiled in batches of 256.
func TestLoad_ReportsDamagedFlagOfEveryBatch(t *testing.T) {
	n := newNode(t)
	n.mustApply(batchOf601FlagsAndBetaSegment(t))
	records := splitSnapshot(n.saveSnapshot())
	first := slices.IndexFunc(records, func(r savedRecord) bool { return r.kind == flagRecord })
	for _, i := range []int{0, 300, 600} {
		damaged := slices.Clone(records[:len(records)-1])
		r := &damaged[first+i]
		r.body = bytes.Replace(r.body, []byte(`"variants":[`), []byte(`"variants":]`), 1)
		require.ErrorContains(t, loadRecords(damaged...), fmt.Sprintf("flag %q", r.body[1:1+r.body[0]]))
	}
}
