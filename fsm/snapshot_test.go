package fsm_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"flag"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

var updateSamples = flag.Bool("update", false, "write the samples of this state version anew")

func TestLoad_CorruptSnapshotKeepsOldState(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	n.mustApply(fsm.Kill{Scope: dev, Key: "checkout"})
	saved := n.saveSnapshot()
	store := fsm.NewStore()
	require.NoError(t, store.Load(bytes.NewReader(saved)))
	state := store.State()
	for at := range saved {
		damaged := bytes.Clone(saved)
		damaged[at] ^= 0x10
		require.Error(t, store.Load(bytes.NewReader(damaged)), "byte %d", at)
		require.Error(t, store.Load(bytes.NewReader(saved[:at])), "cut at %d", at)
	}
	require.Same(t, state, store.State())
}

// A snapshot with a valid checksum is still rejected if its records do not match the header's hash.
func TestLoad_RejectsHashMismatch(t *testing.T) {
	n := newNode(t)
	saved := n.saveSnapshot()
	hash := []byte(n.store.State().FullHash())
	at := bytes.Index(saved, hash)
	require.Positive(t, at)
	saved[at] = 'x'
	require.ErrorContains(t, fsm.NewStore().Load(withChecksum(saved)), "the header says")
}

func TestLoad_NewerFormatSuggestsUpgrade(t *testing.T) {
	saved := newNode(t).saveSnapshot()
	saved[len("HOISTFSM")] = 2
	require.ErrorContains(t, fsm.NewStore().Load(bytes.NewReader(saved)), "start a newer release")
}

func TestLoad_KeepsTombstones(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""), flagServingOn("b", ""))
	at := n.store.State().Index()
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "a"})
	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytes.NewReader(n.saveSnapshot())))
	e, _ := restored.State().Environment("default", "dev")
	d, ok := e.Snapshot().Since(at)
	require.True(t, ok)
	require.Equal(t, []string{"a"}, d.RemovedFlags)
	require.Empty(t, d.Flags)
}

// buildSampleLog builds a log with every command of the newest state version. The samples of released versions are never regenerated.
func buildSampleLog(t *testing.T) *node {
	n := newNode(t)
	n.mustApply(fsm.CreateTenant{Tenant: "acme", Name: "Acme"})
	n.mustApply(fsm.CreateEnvironment{Tenant: "acme", Environment: "qa"})
	n.mustApply(putSegmentCommand(t,
		`{"key":"beta","include":["user-7"],"rules":[{"if":[{"attribute":"plan","operator":"in","values":["pro"]}]}]}`))
	n.putFlags(
		flagServingOn("payments", `,"owner":"team","tags":["x","y"],"metadata":{"tier":1}`),
		flagWithPrerequisites("checkout", "payments"),
		`{"key":"timeout","kind":"config","type":"string","value":"180s"}`,
		`{"key":"search","type":"string","clientVisible":true,"enabled":true,"variants":[{"key":"new","value":"n"},{"key":"old"}],"off":"old",
			"rules":[{"id":"beta","if":[{"operator":"segment","values":["beta"]}],"then":{"split":{"weights":[{"variant":"new","weight":25000},{"variant":"old","weight":75000}]}}}],
			"default":{"variant":"old"}}`,
	)
	payments, _ := n.devEnv().Flag("payments")
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "payments"})
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "timeout", Archived: true})
	n.mustApply(fsm.Kill{Scope: dev, Key: "search", Reason: "errors"})
	n.mustApply(fsm.Kill{Scope: dev, Key: "checkout"})
	n.mustApply(fsm.Unkill{Scope: dev, Key: "checkout"})
	n.mustApply(fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "payments", Revision: payments.Revision})
	n.mustApply(fsm.Batch{
		Scope: dev, Commands: []fsm.Command{putFlagCommand(t, flagServingOn("x", "")), putSegmentCommand(t, segmentJSON("y"))},
	})
	n.putFlags(flagServingOn("timed", ""))
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "x"})
	n.mustApply(fsm.DeleteSegment{Scope: dev, Key: "y"})
	stage := fsm.Stage{Scope: dev, Change: "small", Commands: []fsm.Command{putFlagCommand(t, flagServingOn("staged", ""))}}
	n.mustApply(stage)
	committed := sha256.Sum256(append(make([]byte, 32), n.encode(stage)...))
	n.mustApply(fsm.Commit{Scope: dev, Change: "small", Parts: 1, Hash: hex.EncodeToString(committed[:])})
	n.mustApply(fsm.Stage{Scope: dev, Change: "open", Commands: []fsm.Command{putFlagCommand(t, flagServingOn("open", ""))}})
	n.mustApply(fsm.Stage{Scope: dev, Change: "cut", Fragment: []byte{1, 6, 0}}) // both stay uncommitted
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("payments")})
	n.mustApply(fsm.PutSchedule{Scope: dev, Schedule: scheduleHalfOffAt10mAllAt20m("timed")})
	n.mustApply(fsm.DropSchedule{Scope: dev, Flag: "timed"})
	n.mustApply(fsm.PutSchedule{
		Scope: dev, Schedule: &model.Schedule{Flag: "timed", Action: model.ActionDisable, Cron: "0 9 * * *", Zone: "Europe/Berlin"},
	})
	n.mustApply(fsm.PutSchedule{
		Scope: dev, Schedule: &model.Schedule{
			Flag: "timed", Action: model.ActionPercentage, Weight: 250, Start: instantAfterMinutes(5), End: instantAfterMinutes(6),
		},
	})
	n.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: "timed", ID: model.ScheduleID(n.store.State().Index(), 1)})
	n.putFlags(flagServingOff("f"), flagServingOff("g"), flagServingOff("h"))
	id := n.startRollout(planForFWithMetricFromStep(t, 1, `[{"setWeight":12.5},{"hold":"1h"},{"setWeight":50},{"approval":{"count":2}}]`))
	n.transitionAsController(id, model.RolloutActionAdvance)
	n.recordVerdicts(id, model.VerdictSuccessful, model.VerdictNoData)
	n.recordRawMeasurement(id, []byte("sample"))
	completed, ended := planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`), planForFlagF(t, `[{"setWeight":5},{"hold":{}}]`)
	completed.Name, completed.Flag, ended.Name, ended.Flag = "completed", "g", "ended", "h"
	n.transitionRollout(n.startRollout(completed), model.RolloutActionPromoteFull)
	n.startRollout(ended)
	n.mustApply(fsm.KillRollouts{Scope: model.Scope{Tenant: dev.Tenant, Environment: "staging"}})
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "sample", For: 60_000})
	n.mustApply(fsm.Unfreeze{Scope: dev})
	n.requireRejected(model.KindNotFound, fsm.DeleteFlag{Scope: dev, Key: "x"})
	n.addSampleTokens()
	system := model.Actor{Kind: model.ActorSystem}
	require.NoError(t, n.apply(&fsm.Proposal{Actor: system, Command: n.encode(fsm.RaiseVersion{Version: 1})}).Err)
	require.NoError(t, n.apply(&fsm.Proposal{Actor: system, Command: n.encode(fsm.Checksum{Index: 4096, Hash: "00"})}).Err)
	n.now += 3_600_000
	require.NoError(t, n.apply(&fsm.Proposal{Actor: system, Command: n.encode(fsm.AdvanceSchedule{Scope: dev, Flag: "payments"})}).Err)
	n.mustApply(fsm.Freeze{Scope: dev, Reason: "sample again"})
	n.mustApply(fsm.Freeze{Scope: dev, Of: model.OfCluster, Kind: model.FreezeWindow, Reason: "sample everywhere", For: 1000})
	n.mustApply(fsm.Unfreeze{Scope: dev, Of: model.OfCluster})
	of := n.mustApply(fsm.PutBudget{Scope: dev, Budget: errorBudget()}).Revision
	require.NoError(t, n.reportBurnForBudgetRevision(of, model.Burn{Tier: model.BurnExhausted, Numbers: "sample"}).Err)
	require.NoError(t, n.reportBurnForBudgetRevision(of, model.Burn{Tier: model.BurnPage, Numbers: "sample", Long: 3_600_000}).Err)
	n.mustApply(fsm.Unfreeze{Scope: dev})
	heard := planNotifyingReleasesAndAlerts(t, `[{"setWeight":5},{"hold":{}}]`)
	heard.Name, heard.Flag = "heard", "g"
	heard.Target.Variant = "off"
	n.startRollout(heard)
	r, _ := n.store.State().Receiver("releases")
	n.recordDeliveries(fsm.DeliveryResult{To: "releases", Through: r.Waiting()[0].Seq}, fsm.DeliveryResult{To: "alerts", Why: "sample"})
	addSampleChanges(n)
	n.mustApply(fsm.Freeze{Scope: model.Scope{Tenant: "acme", Environment: "qa"}, Of: model.OfTenant, Reason: "sample of a tenant"})
	refused, _ := fsm.NewRecordRejection(dev.Tenant, &model.Error{
		Kind: model.KindState, Op: "promotion.approve", Target: "p", Detail: "it is a draft", State: "DRAFT",
		Allowed: []string{"validate"}, Problems: model.Problems{{Field: "/a", Code: "b", Message: "c"}},
	})
	copied := n.proposalFromAnn(refused)
	copied.Fingerprint = []byte("sixteen bytes in")
	n.requireProposalRejected(model.KindState, copied)
	n.mustApply(fsm.Batch{Scope: dev, Files: true, Commands: []fsm.Command{putFlagCommand(t, flagServingOn("filed", ""))}})
	n.recordUse(fsm.RecordUse{Flags: []string{"filed"}, Whole: true})
	addSampleExperiments(n)
	addSampleOutcomeRollout(n)
	addSampleContinuedSplit(n)
	addSampleRaises(n)
	addSampleDirections(n)
	addSamplePartialAbort(n)
	addSampleDecision(n)
	addSampleGates(n)
	addSampleCounters(n)
	addSampleRoutes(n)
	n.addSampleSessions()
	n.addSampleWorkloads()
	n.mustApply(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "members", Include: []string{"ann"}}})
	n.mustApply(fsm.EditMembers{Scope: dev, Key: "members", Add: []string{"bob"}, Remove: []string{"ann"}})
	long := &evaluator.Segment{Key: "long"}
	for i := range 1100 {
		long.Include = append(long.Include, fmt.Sprintf("%0120d", i))
	}
	parts, err := fsm.Parts(fsm.PutSegment{Scope: dev, Segment: long}, "compressed")
	require.NoError(n.t, err)
	for _, part := range parts {
		c, err := fsm.DecodeCommand(part)
		require.NoError(n.t, err)
		n.mustApply(c)
	}
	n.mustApply(fsm.EditMembers{Scope: dev, Key: "long", Add: []string{"bob"}, Remove: long.Include[:1]})
	n.mustApply(fsm.CreateEnvironment{Tenant: branchEnv.Tenant, Environment: branchEnv.Environment})
	n.mustApply(fsm.PutFlag{Scope: branchEnv, Flag: decodeFlag(n.t, flagServingOn("short", ""))})
	n.mustApply(deleteBranchEnv)
	addSampleLaunches(n)
	addSampleTemplates(n)
	addSampleRevert(n)
	addSampleGuards(n)
	addSampleScopes(n)
	addSampleValueSchemas(n)
	addSampleOffboarding(n)
	addSampleReviewers(n)
	addSampleTargetEnds(n)
	addSampleFileRecords(n)
	n.createShopTenant()
	n.mustApply(deleteShopTenant)
	require.NoError(t, n.enqueueNotifications(fsm.EnqueueNotifications{
		Next: 7, Notifications: []fsm.AddressedNotification{
			{To: []string{"releases"}, Notification: fsm.Notification{Kind: "flag.killed", At: 5, Revision: 6,
				Tenant: dev.Tenant, Environment: dev.Environment, Subject: "flag/search", Data: []byte(`{"count":1}`)}},
		},
	}).Err)
	addSampleNotificationTargets(n)
	addSampleHolds(n)
	return n
}

// The log and snapshot of each state version must yield the same hash in every later release.
func TestSamples_ReplayEveryStateVersion(t *testing.T) {
	dir := "testdata"
	if *updateSamples {
		writeSample(t, dir)
	}
	for version := fsm.OldestStateVersion; version <= fsm.StateVersion; version++ {
		log := readLog(t, filepath.Join(dir, fmt.Sprintf("v%d.log", version)))
		snapshot, err := os.ReadFile(filepath.Join(dir, fmt.Sprintf("v%d.snapshot", version)))
		require.NoError(t, err)
		hash, err := os.ReadFile(filepath.Join(dir, fmt.Sprintf("v%d.hash", version)))
		require.NoError(t, err)

		replayed, loaded := fsm.NewStore(), fsm.NewStore()
		replayed.Apply(log)
		require.NoError(t, loadAndVerify(loaded, snapshot))
		require.Equal(t, string(hash), replayed.State().FullHash())
		require.Equal(t, replayed.State().Size(), loaded.State().Size(), "version %d", version)
		if version < 4 {
			requireSameState(t, replayed.State(), loaded.State())
			continue
		}
		// The snapshot holds error messages in the wording of the release that wrote it, and a replay has today's.
		require.Equal(t, string(hash), loaded.State().FullHash())
		var saved bytes.Buffer
		require.NoError(t, loaded.State().Save(&saved))
		require.True(t, bytes.Equal(snapshot, saved.Bytes()), "the format of snapshots changed")
	}
}

// newestReleasedStateVersion is the newest state version whose samples are final.
const newestReleasedStateVersion = 14

func writeSample(t *testing.T, dir string) {
	require.Greater(t, fsm.StateVersion, newestReleasedStateVersion,
		"the samples of a released state version are final: raise StateVersion")
	n := buildSampleLog(t)
	var log bytes.Buffer
	for _, e := range n.log {
		fmt.Fprintf(&log, "%d %d %x\n", e.Index, e.Term, e.Data)
	}
	require.NoError(t, os.MkdirAll(dir, 0o755))
	base := filepath.Join(dir, fmt.Sprintf("v%d.", fsm.StateVersion))
	require.NoError(t, os.WriteFile(base+"log", log.Bytes(), 0o644))
	require.NoError(t, os.WriteFile(base+"snapshot", n.saveSnapshot(), 0o644))
	require.NoError(t, os.WriteFile(base+"hash", []byte(n.store.State().FullHash()), 0o644))
}

func readLog(t *testing.T, path string) []fsm.Entry {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return parseLog(t, text)
}

func parseLog(t *testing.T, text []byte) []fsm.Entry {
	var log []fsm.Entry
	for line := range bytes.Lines(text) {
		var e fsm.Entry
		// an entry may be empty
		if n, err := fmt.Sscanf(string(line), "%d %d %x", &e.Index, &e.Term, &e.Data); n != 2 || !bytes.HasSuffix(line, []byte(" \n")) {
			require.NoError(t, err)
		}
		log = append(log, e)
	}
	return log
}

func FuzzLoad(f *testing.F) {
	f.Add(newNode(f).saveSnapshot())
	f.Fuzz(func(_ *testing.T, data []byte) {
		_ = fsm.NewStore().Load(bytes.NewReader(data))
	})
}

// Items are compiled in parallel batches, and each override must still find its flag.
func TestLoad_ManyItemsWithOverrides(t *testing.T) {
	n := newNode(t)
	parts, err := fsm.Split(batchOf601FlagsAndBetaSegment(t), "change")
	require.NoError(t, err)
	for _, c := range parts {
		n.mustApply(c)
	}
	for _, key := range []string{"flag-000", "flag-255", "flag-256", "flag-300", "flag-599", "last"} {
		n.mustApply(fsm.Kill{Scope: dev, Key: key})
	}
	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "flag-100"})
	restored := fsm.NewStore()
	require.NoError(t, restored.Load(bytes.NewReader(n.saveSnapshot())))
	requireSameState(t, n.store.State(), restored.State())
	live, ok := restored.Live(dev.Tenant, dev.Environment)
	require.True(t, ok)
	require.Equal(t, n.devEnv().Snapshot().Len(), live.Snapshot().Len())
	for _, key := range []string{"flag-000", "flag-001", "flag-256"} {
		require.Equal(t, n.evaluateForUser1(key), live.Snapshot().Evaluate(key, &evaluator.Context{TargetingKey: "user-1"}), key)
	}
}

// withChecksum returns an edited snapshot with a valid checksum.
func withChecksum(saved []byte) *bytes.Reader {
	body := bytes.Clone(saved[:len(saved)-4])
	return bytes.NewReader(binary.LittleEndian.AppendUint32(body, crc32.Checksum(body, crc32.MakeTable(crc32.Castagnoli))))
}

func TestLoad_RejectsUnknownStateVersion(t *testing.T) {
	saved := newNode(t).saveSnapshot()
	at := bytes.Index(saved, []byte(clusterID)) + len(clusterID) + 2 // the index and the term take one byte each
	require.EqualValues(t, fsm.StateVersion, saved[at])
	for _, version := range []byte{fsm.OldestStateVersion - 1, fsm.StateVersion + 1} {
		saved[at] = version
		require.ErrorContains(t, fsm.NewStore().Load(withChecksum(saved)), "start another release", "version %d", version)
	}
}

func TestLoad_RejectsChangeRequestWithoutBatch(t *testing.T) {
	n := newNode(t)
	commands := []fsm.Command{putFlagCommand(t, flagServingOn("a", ""))}
	n.openChangeAsUser("ann", dev, fsm.OpenChange{Scope: dev, Title: "add a", Commands: commands})
	saved := n.saveSnapshot()
	batch := n.encode(devBatch(commands...))
	at := bytes.Index(saved, batch)
	require.Positive(t, at)
	kill := fsm.Kill{Scope: dev, Key: "a"}
	for len(n.encode(kill)) < len(batch) {
		kill.Reason += "x"
	}
	copy(saved[at:at+len(batch)], n.encode(kill))
	require.ErrorContains(t, fsm.NewStore().Load(withChecksum(saved)), "expected a batch")
}
