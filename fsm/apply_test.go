package fsm_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestNewStore_InitialStateIsDeterministic(t *testing.T) {
	a, b := fsm.NewStore(), fsm.NewStore()
	require.Equal(t, a.State().FullHash(), b.State().FullHash())
	require.Equal(t, []string{"default"}, a.State().Tenants())
	var keys []string
	for _, e := range a.State().Environments("default") {
		keys = append(keys, e.Key())
	}
	require.Equal(t, []string{"dev", "staging", "production"}, keys)
	require.Empty(t, a.State().Epoch())
	require.Zero(t, a.State().Index())
}

func TestLeaderEstablished_OnlyFirstSetsClusterIdentity(t *testing.T) {
	n := newNode(t)
	require.Equal(t, epoch, n.store.State().Epoch())
	n.term = 5
	out := n.apply(&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: n.encode(fsm.LeaderEstablished{
		Term:          5,
		ServerID:      "b",
		ClusterID:     "other",
		Epoch:         "other",
		OldestVersion: fsm.OldestStateVersion,
		NewestVersion: fsm.StateVersion,
	})})
	require.NoError(t, out.Err)
	require.Equal(t, epoch, n.store.State().Epoch())
	require.Equal(t, clusterID, n.store.State().ClusterID())
	require.EqualValues(t, 5, n.store.State().EstablishedTerm())
	require.Equal(t, epoch, n.devEnv().Snapshot().Epoch())
}

func TestApply_RejectsWritesBeforeFirstLeader(t *testing.T) {
	n := &node{t: t, store: fsm.NewStore(), now: startMillis, term: 1}
	n.requireRejected(model.KindNoQuorum, putFlagCommand(t, flagServingOn("checkout", "")))
}

// A flag without the enabled field serves its off value.
func TestPutFlag_DisabledByDefault(t *testing.T) {
	n := newNode(t)
	n.putFlags(
		`{"key":"checkout","type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","default":{"variant":"on"}}`,
	)
	r := n.evaluateForUser1("checkout")
	require.Equal(t, evaluator.ReasonDisabled, r.Reason)
	require.Equal(t, "off", r.Variant)
	require.False(t, r.Value.AsBool())

	receipt := n.mustApply(fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true})
	require.True(t, receipt.Changed)
	require.True(t, n.evaluateForUser1("checkout").Value.AsBool())
	require.Equal(t, n.store.State().Index(), n.evaluateForUser1("checkout").Revision)
}

func TestSetEnabled_DisabledFlagSkipsTargeting(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", `,"rules":[{"id":"all","then":{"variant":"on"}}]`))
	require.Equal(t, evaluator.ReasonTargetingMatch, n.evaluateForUser1("checkout").Reason)
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "checkout"})
	r := n.evaluateForUser1("checkout")
	require.Equal(t, evaluator.ReasonDisabled, r.Reason)
	require.Equal(t, "off", r.Variant)
}

// A variant without a value selects the caller's default value.
func TestPutFlag_KeepsVariantWithoutValue(t *testing.T) {
	n := newNode(t)
	n.putFlags(`{"key":"title","type":"string","enabled":true,"variants":[{"key":"in-code"}],"default":{"variant":"in-code"}}`)
	r := n.evaluateForUser1("title")
	require.False(t, r.HasValue)
	require.Equal(t, "in-code", r.Variant)
	require.Empty(t, r.ErrorCode)
}

func TestSetArchived_KeepsFlagButStopsServing(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "checkout", Archived: true})
	require.Equal(t, evaluator.ErrorFlagNotFound, n.evaluateForUser1("checkout").ErrorCode)
	require.Len(t, n.devEnv().Flags(), 1)
	require.True(t, n.devEnv().Content().Flags[0].Archived)
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "checkout"})
	require.True(t, n.evaluateForUser1("checkout").Value.AsBool())
}

func TestApply_IdenticalWriteIsNoOp(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	first := n.store.State()
	for _, c := range []fsm.Command{
		putFlagCommand(t, flagServingOn("checkout", "")),
		fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true},
		fsm.SetArchived{Scope: dev, Key: "checkout"},
		fsm.Unkill{Scope: dev, Key: "checkout"},
		fsm.CreateEnvironment{Tenant: "default", Environment: "dev"},
		fsm.CreateTenant{Tenant: "default"},
		fsm.Batch{Scope: dev, Commands: []fsm.Command{
			fsm.SetEnabled{Scope: dev, Key: "checkout"}, fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true}}},
	} {
		receipt := n.mustApply(c)
		require.False(t, receipt.Changed, c.Verb())
		require.Equal(t, n.store.State().Index(), receipt.Revision)
	}
	require.Equal(t, first.Index(), n.mustApply(fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true}).Object)
	require.Equal(t, first.DomainHash(), n.store.State().DomainHash())
	seq, _ := n.store.State().AuditHead()
	require.EqualValues(t, 1, seq)
	require.Equal(t, first.Index(), n.devEnv().Revision())
	require.Len(t, n.devEnv().History(model.ObjectFlag, "checkout"), 1)
}

func TestPutFlag_RejectsTypeOrKindChange(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	e := n.requireRejected(model.KindInvalid, putFlagCommand(t, `{"key":"checkout","kind":"config","type":"string","value":"x"}`))
	require.Len(t, e.Problems, 2)
	require.Equal(t, "/type", e.Problems[0].Field)
	require.Equal(t, "/kind", e.Problems[1].Field)
}

func TestPutFlag_RejectsCaseCollision(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	e := n.requireRejected(model.KindInvalid, putFlagCommand(t, flagServingOn("Checkout", "")))
	require.Equal(t, "flag.key.case", e.Problems[0].Code)
	n.requireRejected(model.KindInvalid, fsm.Batch{
		Scope: dev, Commands: []fsm.Command{putFlagCommand(t, flagServingOn("a", "")), putFlagCommand(t, flagServingOn("A", ""))},
	})
	_, ok := n.devEnv().Flag("Checkout")
	require.False(t, ok)
	n.mustApply(fsm.Batch{
		Scope: dev, Commands: []fsm.Command{fsm.DeleteFlag{Scope: dev, Key: "checkout"}, putFlagCommand(t, flagServingOn("Checkout", ""))},
	})
	_, ok = n.devEnv().Flag("Checkout")
	require.True(t, ok, "a rename within one batch")
	n.mustApply(fsm.Batch{
		Scope: dev, Commands: []fsm.Command{fsm.DeleteFlag{Scope: dev, Key: "Checkout"}, putFlagCommand(t, flagServingOn("checkout", ""))},
	})
	require.Equal(t, 1, n.devEnv().Snapshot().Len())
}

func TestPutFlag_InvalidDefinitionReportsFields(t *testing.T) {
	n := newNode(t)
	e := n.requireRejected(model.KindInvalid, putFlagCommand(t, flagServingOn("checkout",
		`,"rules":[{"id":"beta","then":{"split":{"weights":[{"variant":"on","weight":1},{"variant":"off","weight":2}]}}}]`)))
	require.NotEmpty(t, e.Problems)
	require.Contains(t, e.Problems[0].Field, "/rules/0/then/split")
}

func TestApply_UnknownObjectsAreNotFound(t *testing.T) {
	n := newNode(t)
	elsewhere := model.Scope{Tenant: "default", Environment: "qa"}
	for _, c := range []fsm.Command{
		fsm.SetEnabled{Scope: dev, Key: "checkout"}, fsm.SetArchived{Scope: dev, Key: "checkout"},
		fsm.Kill{Scope: dev, Key: "checkout"}, fsm.Unkill{Scope: dev, Key: "checkout"},
		fsm.DeleteFlag{Scope: dev, Key: "checkout"}, fsm.DeleteSegment{Scope: dev, Key: "beta"},
		fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "checkout", Revision: 1},
		fsm.SetEnabled{Scope: elsewhere, Key: "checkout"},
		fsm.CreateEnvironment{Tenant: "nobody", Environment: "dev"},
	} {
		n.requireRejected(model.KindNotFound, c)
	}
}

func TestCreate_TenantsAndEnvironments(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.CreateTenant{Tenant: "acme", Name: "Acme"})
	n.mustApply(fsm.CreateEnvironment{Tenant: "acme", Environment: "qa", Name: "Quality"})
	require.Equal(t, []string{"acme", "default"}, n.store.State().Tenants())
	envs := n.store.State().Environments("acme")
	require.Len(t, envs, 4)
	require.Equal(t, "Quality", envs[3].Name())
	live, ok := n.store.Live("acme", "qa")
	require.True(t, ok)
	n.mustApply(fsm.PutFlag{Scope: model.Scope{Tenant: "acme", Environment: "qa"}, Flag: decodeFlag(t, flagServingOn("checkout", ""))})
	require.Equal(t, 1, live.Snapshot().Len(), "the pointer handed out before follows")
	require.Zero(t, n.devEnv().Snapshot().Len())
	n.requireRejected(model.KindExists, fsm.CreateTenant{Tenant: "acme", Name: "Other"})
	n.requireRejected(model.KindInvalid, fsm.CreateEnvironment{Tenant: "acme", Environment: "no good"})
}

func TestExpectedRevision_RejectsSecondWriter(t *testing.T) {
	n := newNode(t)
	none, created := uint64(0), uint64(3)
	p := n.proposalFromAnn(putFlagCommand(t, flagServingOn("checkout", "")))
	p.ExpectedRevision = &none
	require.NoError(t, n.apply(p).Err)

	again := n.proposalFromAnn(putFlagCommand(t, flagServingOn("checkout", `,"name":"other"`)))
	again.ExpectedRevision = &none
	require.Equal(t, created, n.requireProposalRejected(model.KindExists, again).Revision)

	first := n.proposalFromAnn(fsm.SetEnabled{Scope: dev, Key: "checkout"})
	second := n.proposalFromAnn(putFlagCommand(t, flagServingOn("checkout", `,"name":"late"`)))
	first.ExpectedRevision, second.ExpectedRevision = &created, &created
	require.NoError(t, n.apply(first).Err)
	e := n.requireProposalRejected(model.KindConflict, second)
	require.EqualValues(t, 5, e.Revision)

	n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "checkout"})
	gone := n.proposalFromAnn(putFlagCommand(t, flagServingOn("checkout", "")))
	gone.ExpectedRevision = &created
	n.requireProposalRejected(model.KindConflict, gone)
}

func TestBatch_IsAtomicAtOneRevision(t *testing.T) {
	n := newNode(t)
	receipt := n.mustApply(fsm.Batch{Scope: dev, Commands: []fsm.Command{
		putFlagCommand(t, flagWithPrerequisites("checkout", "payments")), putFlagCommand(t, flagServingOn("payments", ""))}})
	require.True(t, receipt.Changed)
	for _, r := range n.devEnv().Flags() {
		require.Equal(t, receipt.Revision, r.Revision)
	}
	require.Len(t, n.store.State().Audit(0, 10), 2)
	n.requireRejected(model.KindNotFound, fsm.Batch{Scope: dev, Commands: []fsm.Command{
		fsm.SetEnabled{Scope: dev, Key: "checkout"}, fsm.DeleteFlag{Scope: dev, Key: "nothing"}}})
	require.True(t, n.evaluateForUser1("checkout").Value.AsBool())
	n.requireRejected(model.KindInvalid, fsm.Batch{Scope: dev, Commands: []fsm.Command{fsm.CreateTenant{Tenant: "x"}}})
	elsewhere := model.Scope{Tenant: "default", Environment: "production"}
	n.requireRejected(model.KindInvalid, fsm.Batch{Scope: dev, Commands: []fsm.Command{fsm.Kill{Scope: elsewhere, Key: "checkout"}}})
}

func TestApply_FencesControllerOfEarlierTerm(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	n.term = 4
	p := n.proposalFromAnn(fsm.SetEnabled{Scope: dev, Key: "checkout"})
	p.ControllerTerm = 2
	n.requireProposalRejected(model.KindFenced, p)
	_, stored := n.store.State().StoredOutcome(p)
	require.False(t, stored)
	p.ControllerTerm = 4
	require.NoError(t, n.apply(p).Err)
}

func TestApply_SystemCommandsNeedSystemActor(t *testing.T) {
	n := newNode(t)
	for _, c := range []fsm.Command{fsm.RaiseVersion{Version: 1}, fsm.Checksum{}, fsm.LeaderEstablished{}} {
		n.requireRejected(model.KindDenied, c)
		require.Error(t, n.store.State().Admit(n.proposalFromAnn(c)))
		n.requireRejected(model.KindDenied, fsm.Batch{Scope: dev, Commands: []fsm.Command{c}}) // each nested command is authorized
	}
	require.NoError(t, n.store.State().Admit(n.proposalFromAnn(fsm.CreateTenant{Tenant: "acme"})))
}

func TestApply_TimeIsMonotonic(t *testing.T) {
	n := newNode(t)
	n.now += 1000
	n.putFlags(flagServingOn("checkout", ""))
	now := n.store.State().Now()
	n.now -= 900
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "checkout"})
	require.Equal(t, now, n.store.State().Now())
	r, _ := n.devEnv().Flag("checkout")
	require.Equal(t, now, r.UpdatedAt)
}

func TestApply_IgnoresAlreadyAppliedEntries(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	hash := n.store.State().FullHash()
	for _, out := range n.store.Apply(n.log) {
		require.Zero(t, out)
	}
	require.Equal(t, hash, n.store.State().FullHash())
}

func TestApply_ConfigurationEntryOnlyAdvancesIndex(t *testing.T) {
	n := newNode(t)
	hash := n.store.State().FullHash()
	require.NoError(t, n.store.Apply([]fsm.Entry{{Index: 9, Term: 1}})[0].Err)
	require.EqualValues(t, 9, n.store.State().Index())
	require.Equal(t, hash, n.store.State().FullHash())
}

func TestTry_ReturnsOutcomeWithoutChanges(t *testing.T) {
	n := newNode(t)
	// three audit events leave spare capacity for a fourth
	n.putFlags(flagServingOn("checkout", ""), flagServingOn("a", ""), flagServingOn("b", ""))
	state, full := n.store.State(), n.store.State().FullHash()
	receipt, err := state.Try(n.proposalFromAnn(fsm.DeleteFlag{Scope: dev, Key: "checkout"}))
	require.NoError(t, err)
	require.True(t, receipt.Changed)
	_, err = state.Try(n.proposalFromAnn(putFlagCommand(t, flagWithPrerequisites("cart", "nothing"))))
	require.ErrorContains(t, err, "does not exist")
	require.Equal(t, full, n.store.State().FullHash())
	require.NoError(t, model.VerifyAudit("", n.store.State().Audit(0, 10)))
	n.putFlags(flagServingOn("cart", ""))
	_, err = state.Try(n.proposalFromAnn(fsm.DeleteFlag{Scope: dev, Key: "checkout"})) // on an outdated state
	require.NoError(t, err)
	rows := n.store.State().Audit(0, 10)
	_, head := n.store.State().AuditHead()
	require.Equal(t, head, rows[len(rows)-1].Hash, "a trial left nothing in the shared tail")
}

func TestApply_NamesInvalidFieldOfCommand(t *testing.T) {
	for _, c := range []struct {
		command     fsm.Command
		field, code string
	}{
		{fsm.TransitionExperiment{Scope: dev, Key: "x", Action: model.ExperimentShip}, "/variant", "command.required"},
		{fsm.TransitionExperiment{Scope: dev, Key: "x", Action: model.ExperimentKeep, Variant: "on"}, "/variant", "experiment.variant"},
		{fsm.Commit{Scope: dev, Change: strings.Repeat("x", 1000)}, "/change", "command.change"},
		{
			fsm.OpenPromotion{Scope: dev, Source: "qa", Type: fsm.PromotionPattern, KeyPatterns: []string{"a*", "[ab]?"}},
			"/keyPatterns/1",
			"promotion.key",
		},
		{fsm.Restore{Scope: dev, Object: model.ObjectSegment, Key: "s", Revision: 1, Record: "{"}, "/record", "command.record"},
	} {
		problems := newNode(t).requireRejected(model.KindInvalid, c.command).Problems
		require.NotEmpty(t, problems, "%T", c.command)
		require.Equal(t, c.field, problems[0].Field)
		require.Equal(t, c.code, problems[0].Code)
	}
}

func TestCheck_RejectsPutSegmentWithoutSegment(t *testing.T) {
	require.ErrorContains(t, fsm.Check(fsm.PutSegment{Scope: dev}), "a segment is required")
}

func TestApply_TakesCheckpointAtEachMultipleOf4096(t *testing.T) {
	n := newNode(t)
	n.store.Apply([]fsm.Entry{{Index: 4095, Term: 1}})
	index, _ := n.store.State().Checkpoint()
	require.Zero(t, index)
	n.putFlags(flagServingOn("a", ""))
	index, hash := n.store.State().Checkpoint()
	require.EqualValues(t, 4096, index)
	require.Equal(t, n.store.State().FullHash(), hash)
}

func TestApply_StoresNoOutcomeOfSystemCommand(t *testing.T) {
	n := newNode(t)
	p := n.proposalFrom(model.Actor{Kind: model.ActorSystem}, fsm.RaiseVersion{Version: fsm.StateVersion})
	require.NoError(t, n.apply(p).Err)
	_, stored := n.store.State().StoredOutcome(p)
	require.False(t, stored)
}

func TestApply_RepeatedEntriesPublishNothing(t *testing.T) {
	n := newNode(t)
	state := n.store.State()
	n.store.Apply(n.log)
	require.Same(t, state, n.store.State())
}

func TestTry_DeletionDoesNotModifyLaterStates(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("tried", ""))
	for i := range 5 { // the list of deleted items has spare capacity at some lengths only
		key := fmt.Sprint("deleted", i)
		n.putFlags(flagServingOn(key, ""))
		earlier := n.store.State()
		n.mustApply(fsm.DeleteFlag{Scope: dev, Key: key})
		_, err := earlier.Try(n.proposalFromAnn(fsm.DeleteFlag{Scope: dev, Key: "tried"}))
		require.NoError(t, err)
		requireStateLoads(t, n.store.State())
	}
}
