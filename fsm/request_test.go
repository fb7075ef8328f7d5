package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// uuid7WithMillisAndSeq makes a UUIDv7 of the given unix ms.
func uuid7WithMillisAndSeq(ms int64, n int) string {
	h := fmt.Sprintf("%012x", ms)
	return fmt.Sprintf("%s-%s-7%03x-8000-%012x", h[:8], h[8:12], n&0xfff, n)
}

func TestRetry_ReturnsOriginalRevision(t *testing.T) {
	n := newNode(t)
	p := n.proposalFromAnn(putFlagCommand(t, flagServingOn("checkout", "")))
	first := n.apply(p)
	require.NoError(t, first.Err)
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "checkout"})

	domain := n.store.State().DomainHash()
	again := n.apply(p)
	require.NoError(t, again.Err)
	require.True(t, again.Receipt.Replayed)
	require.Equal(t, first.Receipt.Revision, again.Receipt.Revision)
	require.Equal(t, first.Receipt.Object, again.Receipt.Object)
	require.True(t, again.Receipt.Changed)
	require.Equal(t, domain, n.store.State().DomainHash(), "the retry is not executed")
	created, ok := n.store.State().StoredOutcome(p)
	require.True(t, ok)
	require.Equal(t, again, created)
}

// The request table is checked before the expected revision, so a retried success is not a conflict.
func TestRetry_OfConditionalWriteDoesNotConflict(t *testing.T) {
	n := newNode(t)
	none := uint64(0)
	p := n.proposalFromAnn(putFlagCommand(t, flagServingOn("checkout", "")))
	p.ExpectedRevision = &none
	require.NoError(t, n.apply(p).Err)
	require.NoError(t, n.apply(p).Err)
}

func TestRetry_ReturnsOriginalError(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("payments", ""))
	one := uint64(1)
	dangling := n.proposalFromAnn(putFlagCommand(t, flagWithPrerequisites("checkout", "nothing")))
	conflict := n.proposalFromAnn(fsm.SetEnabled{Scope: dev, Key: "payments"})
	conflict.ExpectedRevision = &one
	missing := n.proposalFromAnn(fsm.DeleteFlag{Scope: dev, Key: "nothing"})
	proposals := map[model.Kind]*fsm.Proposal{
		model.KindInvalid: dangling, model.KindConflict: conflict, model.KindNotFound: missing,
	}
	for kind, p := range proposals {
		first := n.requireProposalRejected(kind, p)
		n.putFlags(flagServingOn("nothing", "")) // the missing flag exists now, but the stored error remains
		second := n.requireProposalRejected(kind, p)
		require.True(t, second.Replayed)
		second.Replayed = false
		first.Object, first.Boilerplate = model.Target{}, nil // these fields are not stored
		require.EqualExportedValues(t, first, second, "the retry returns the same error")
		n.mustApply(fsm.DeleteFlag{Scope: dev, Key: "nothing"})
	}
}

func TestRequestID_ReuseIsRejected(t *testing.T) {
	n := newNode(t)
	p := n.proposalFromAnn(putFlagCommand(t, flagServingOn("checkout", "")))
	require.NoError(t, n.apply(p).Err)
	other := *p
	other.Command = n.encode(fsm.DeleteFlag{Scope: dev, Key: "checkout"})
	n.requireProposalRejected(model.KindRequestReused, &other)
	expecting, two := *p, uint64(2)
	expecting.ExpectedRevision = &two
	n.requireProposalRejected(model.KindRequestReused, &expecting)
	elsewhere := other
	elsewhere.Actor.ID = "bob"
	require.NoError(t, n.apply(&elsewhere).Err, "ids belong to who sends them")
}

func TestRequestID_ExpiresAfterOneDay(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	p := n.proposalFromAnn(fsm.SetEnabled{Scope: dev, Key: "checkout"})
	p.RequestID = uuid7WithMillisAndSeq(n.now, 1)
	require.NoError(t, n.apply(p).Err)

	n.now += 24 * 3600 * 1000
	require.True(t, n.apply(p).Receipt.Replayed, "held for a whole day")
	n.now += 1000
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true}) // evicts
	_, held := n.store.State().StoredOutcome(p)
	require.False(t, held)
	n.requireProposalRejected(model.KindRequestExpired, p)
	require.True(t, n.evaluateForUser1("checkout").Value.AsBool(), "never executed a second time")
}

func TestRequestID_FromFutureIsRejected(t *testing.T) {
	n := newNode(t)
	p := n.proposalFromAnn(putFlagCommand(t, flagServingOn("checkout", "")))
	p.RequestID = uuid7WithMillisAndSeq(n.now+6*60*1000, 1)
	n.requireProposalRejected(model.KindInvalid, p)
	p.RequestID = uuid7WithMillisAndSeq(n.now+4*60*1000, 1)
	require.NoError(t, n.apply(p).Err)
}

func TestRequestID_IsRequiredForUsers(t *testing.T) {
	n := newNode(t)
	p := n.proposalFromAnn(putFlagCommand(t, flagServingOn("checkout", "")))
	p.RequestID = ""
	n.requireProposalRejected(model.KindInvalid, p)
	require.Error(t, n.store.State().Admit(p))
}

// With a fingerprint, a retry is recognized even if it translates to a different command.
func TestRetry_IsMatchedByFingerprint(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOn("checkout", ""))
	p := n.proposalFromAnn(fsm.SetEnabled{Scope: dev, Key: "checkout"})
	p.Fingerprint = []byte("sixteen bytes in")
	first := n.apply(p)
	require.NoError(t, first.Err)
	require.Equal(t, 1, first.Receipt.Items)

	again := *p
	again.Command = n.encode(fsm.SetEnabled{Scope: dev, Key: "checkout", Enabled: true})
	second := n.apply(&again)
	require.NoError(t, second.Err)
	require.True(t, second.Receipt.Replayed)
	second.Receipt.Replayed = false
	require.Equal(t, first.Receipt, second.Receipt)
	require.False(t, n.evaluateForUser1("checkout").Value.AsBool(), "it was not switched again")

	other := *p
	other.Fingerprint = []byte("sixteen other by")
	n.requireProposalRejected(model.KindRequestReused, &other)
	copied, ok := n.store.State().StoredOutcome(&other)
	require.True(t, ok)
	require.Error(t, copied.Err)
	none := *p
	none.Fingerprint = nil
	n.requireProposalRejected(model.KindRequestReused, &none)
	short := n.proposalFromAnn(fsm.SetEnabled{Scope: dev, Key: "checkout"})
	short.Fingerprint = []byte("short")
	require.Error(t, n.store.State().Admit(short))

	decoded, err := fsm.DecodeProposal(p.Encode())
	require.NoError(t, err)
	require.Equal(t, p.Fingerprint, decoded.Fingerprint)
}

// An error that the API stored in the log is returned to retries, also after a snapshot is loaded.
func TestRetry_ReturnsStoredAPIError(t *testing.T) {
	n := newNode(t)
	said := &model.Error{Kind: model.KindState, Op: "promotion.approve", Target: "p", Detail: "it is a draft", Revision: 3, State: "DRAFT",
		Allowed: []string{"validate", "cancel"}, Problems: model.Problems{{Field: "/a", Code: "b", Message: "c"}}}
	c, ok := fsm.NewRecordRejection(dev.Tenant, said)
	require.True(t, ok)
	p, before := n.proposalFromAnn(c), n.store.State().DomainHash()
	rows, _ := n.store.State().AuditHead()
	require.Equal(t, said, n.apply(p).Err)
	require.Equal(t, before, n.store.State().DomainHash())
	after, _ := n.store.State().AuditHead()
	require.Equal(t, rows, after, "no row of the change log")

	loaded := fsm.NewStore()
	require.NoError(t, loaded.Load(bytes.NewReader(n.saveSnapshot())))
	require.Equal(t, n.store.State().FullHash(), loaded.State().FullHash())
	said.Replayed = true
	for _, store := range []*fsm.Store{n.store, loaded} {
		out, ok := store.State().StoredOutcome(p)
		require.True(t, ok)
		require.Equal(t, said, out.Err)
	}

	for _, kind := range []model.Kind{model.KindDenied, model.KindNoQuorum, model.KindMalformed} {
		_, ok := fsm.NewRecordRejection(dev.Tenant, &model.Error{Kind: kind})
		require.False(t, ok, kind)
	}
	wrong := n.proposalFromAnn(fsm.RecordRejection{Tenant: dev.Tenant, Kind: model.KindNoQuorum})
	require.Error(t, n.store.State().Admit(wrong))
}

// Stored error text is bounded per row and in total.
func TestRequestTable_BoundsErrorText(t *testing.T) {
	if testing.Short() {
		t.Skip("long, and no two goroutines in it")
	}
	n := newNode(t)
	reject := func(e *model.Error) (*fsm.Proposal, *model.Error) {
		c, _ := fsm.NewRecordRejection(dev.Tenant, e)
		p := n.proposalFromAnn(c)
		require.Error(t, n.apply(p).Err)
		out, ok := n.store.State().StoredOutcome(p)
		require.True(t, ok)
		var again *model.Error
		require.ErrorAs(t, out.Err, &again)
		return p, again
	}
	long := &model.Error{Kind: model.KindInvalid, Detail: strings.Repeat("ä", 4000)}
	for i := range 1000 {
		long.Problems = append(long.Problems, model.Problems{
			{Field: fmt.Sprintf("/rules/%d", i), Code: "rule.bad", Message: "is wrong"},
		}...)
	}
	empty := len(n.saveSnapshot())
	_, again := reject(long)
	require.LessOrEqual(t, len(n.saveSnapshot()), empty+1200)
	require.True(t, utf8.ValidString(again.Detail))
	require.Equal(t, strings.Repeat("ä", 254), again.Detail[:508])
	require.NotEmpty(t, again.Problems)
	require.Equal(t, long.Problems[:len(again.Problems)], again.Problems)

	oldest, _ := reject(&model.Error{Kind: model.KindNotFound, Detail: "gone"})
	for range 16_384 {
		c, _ := fsm.NewRecordRejection(dev.Tenant, &model.Error{Kind: model.KindNotFound, Detail: "gone too"})
		require.Error(t, n.apply(n.proposalFromAnn(c)).Err)
	}
	out, ok := n.store.State().StoredOutcome(oldest)
	require.True(t, ok)
	var e *model.Error
	require.ErrorAs(t, out.Err, &e)
	require.Equal(t, model.KindNotFound, e.Kind)
	require.Contains(t, e.Detail, "no longer kept")
	loaded := fsm.NewStore()
	require.NoError(t, loaded.Load(bytes.NewReader(n.saveSnapshot())))
	require.Equal(t, n.store.State().FullHash(), loaded.State().FullHash())
}

// Two servers may split the same request from different states. The second commit gets the first one's outcome, and its parts are dropped.
func TestCommit_RetryDropsItsStagedParts(t *testing.T) {
	n := newNode(t)
	var commits []*fsm.Proposal
	for i, name := range []string{"a", "b"} {
		var commands []fsm.Command
		for k := range 300 {
			commands = append(commands,
				putFlagCommand(t, flagServingOn(fmt.Sprintf("f-%d", k), fmt.Sprintf(`,"description":%q`, strings.Repeat(name, 1000)))))
		}
		parts, err := fsm.Split(fsm.Batch{Scope: dev, Since: uint64(i + 1), Commands: commands}, name)
		require.NoError(t, err)
		for _, part := range parts[:len(parts)-1] {
			require.NoError(t, n.apply(n.proposalFromAnn(part)).Err)
		}
		commits = append(commits, n.proposalFromAnn(parts[len(parts)-1]))
		commits[i].RequestID, commits[i].Fingerprint = "import", []byte("sixteen bytes in")
	}
	first := n.apply(commits[0])
	require.NoError(t, first.Err)
	require.Equal(t, 300, first.Receipt.Items)
	saved := len(n.saveSnapshot())
	second := n.apply(commits[1])
	require.NoError(t, second.Err)
	require.True(t, second.Receipt.Replayed)
	require.Less(t, len(n.saveSnapshot()), saved-200_000, "the parts of the other are gone")
}

func TestStoredOutcome_IsUnknownToEarlierStates(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	earlier, p := n.store.State(), n.proposalFromAnn(fsm.SetEnabled{Scope: dev, Key: "a"})
	require.NoError(t, n.apply(p).Err)
	_, stored := n.store.State().StoredOutcome(p)
	require.True(t, stored)
	_, stored = earlier.StoredOutcome(p)
	require.False(t, stored)
}

// Before state version 4 the text of an error is hashed, so it is stored in its released wording.
func TestRequestTable_StoresReleasedWordingBeforeVersion4(t *testing.T) {
	for version, current := range map[int]bool{3: false, 4: true} {
		n := nodeOfVersion(t, version)
		e := n.requireRejected(model.KindNotFound, changeTransition(dev, "unknown", fsm.ChangeActionApply))
		require.Equal(t, current, bytes.Contains(n.saveSnapshot(), []byte(e.Detail)), "version %d", version)
	}
}

func TestExpectedRevision_OfBatchWithOneCommandIsThatOfItsItem(t *testing.T) {
	n := newNode(t)
	revision := n.mustApply(putFlagCommand(t, flagServingOn("a", ""))).Revision
	n.putFlags(flagServingOn("b", ""))
	disableA, disableB := fsm.SetEnabled{Key: "a"}, fsm.SetEnabled{Key: "b"}
	n.requireProposalRejected(model.KindConflict, n.proposalExpectingRevision(revision, devBatch(disableA, disableB)))
	require.NoError(t, n.apply(n.proposalExpectingRevision(revision, devBatch(disableA))).Err)
}

func TestCommit_RetryWithoutStagedPartsReturnsOriginalRevision(t *testing.T) {
	n := newNode(t)
	commit := n.proposalFromAnn(n.stageParts(fsm.Stage{Commands: []fsm.Command{putFlagCommand(t, flagServingOn("a", ""))}}))
	first := n.apply(commit)
	require.NoError(t, first.Err)
	retry := n.apply(commit)
	require.NoError(t, retry.Err)
	require.True(t, retry.Receipt.Replayed)
	require.Equal(t, first.Receipt.Revision, retry.Receipt.Revision)
}

func TestExpectedRevision_OfChangeRequestIsThatOfItsLastAction(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	id := n.openChangeAsUser("ann", dev, changeRequestCommand(fsm.SetEnabled{Key: "a"}))
	opened := n.index()
	commented := n.mustApply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionComment, Comment: "ready"}).Revision
	cancel := changeTransition(dev, id, fsm.ChangeActionCancel)
	n.requireProposalRejected(model.KindConflict, n.proposalExpectingRevision(opened, cancel))
	require.NoError(t, n.apply(n.proposalExpectingRevision(commented, cancel)).Err)
}
