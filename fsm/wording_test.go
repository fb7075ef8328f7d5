package fsm_test

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator/message"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestReword_ShowsStoredTextInCurrentWording(t *testing.T) {
	t.Parallel()
	for stored, shown := range map[string]string{
		`CONFLICT: the seat rule:beta of flag "f" belongs to rollout/r-1; end that first`:                  `CONFLICT: rollout/r-1 controls the rule:beta of flag "f" already`,
		"FROZEN: the tenant is frozen until somebody unfreezes it by ann: down; aborts and kills are free": "FROZEN: the tenant is frozen by ann until somebody unfreezes it: down; aborts and kills still work",
		"the seat default belonged to rollout/r-1":                                                         "rollout/r-1 controlled the default",
		"the seat enabled belonged to schedule/s2":                                                         "schedule/s2 controlled the on/off switch",
		"ILLEGAL: rollout.skip: it is the last step; what follows is landing":                              "ILLEGAL: rollout.skip: it is the last step; after it the rollout completes",
		`there is no flag "seat-map" on the landing page`:                                                  `there is no flag "seat-map" on the landing page`,
	} {
		require.Equal(t, shown, fsm.Reword(stored))
		require.Equal(t, shown, fsm.Reword(shown), "a text may be reworded twice on its way")
	}
}

const editMark = "[edited]"

// editAllMessages changes the wording of every message, as a later release might. A test that calls it must not be parallel.
func editAllMessages(t *testing.T) {
	message.Decorate = func(text string) string { return editMark + strings.ToUpper(text) }
	t.Cleanup(func() { message.Decorate = nil })
}

// releasedLog is a log that release 5d88b90 applied, with the full hash that it reached.
type releasedLog struct {
	entries []fsm.Entry
	hash    string
}

// releasedRejections returns short logs under state versions 1 to 3, full of rejected writes, failed changes and findings.
func releasedRejections(t *testing.T) (logs []releasedLog) {
	compressed, err := os.ReadFile("testdata/5d88b90/rejections.log.gz")
	require.NoError(t, err)
	reader, err := gzip.NewReader(bytes.NewReader(compressed))
	require.NoError(t, err)
	text, err := io.ReadAll(reader)
	require.NoError(t, err)
	for _, one := range bytes.Split(text, []byte("hash "))[1:] {
		hash, lines, _ := bytes.Cut(one, []byte("\n"))
		logs = append(logs, releasedLog{parseLog(t, lines), string(hash)})
	}
	return logs
}

// editedTextCounts counts the places in which a replay showed the edited wording.
type editedTextCounts struct{ errors, causes, findings int }

// replay applies a log, and checks that a snapshot of the result loads.
func (e *editedTextCounts) replay(t *testing.T, log []fsm.Entry) *fsm.State {
	store := fsm.NewStore()
	for _, out := range store.Apply(log) {
		if out.Err != nil && strings.Contains(out.Err.Error(), editMark) {
			e.errors++
		}
	}
	state := store.State()
	for _, env := range state.Environments(fsm.DefaultTenant) {
		for _, c := range env.Changes() {
			e.causes += strings.Count(c.Cause, editMark)
			if c.Promotion != nil && c.Promotion.Validation != nil {
				e.findings += strings.Count(fmt.Sprint(c.Promotion.Validation.Findings), editMark)
			}
		}
	}
	var saved bytes.Buffer
	require.NoError(t, state.Save(&saved))
	require.NoError(t, fsm.NewStore().Load(&saved))
	return state
}

func TestEditedMessages_ReleasedLogsKeepTheirHashes(t *testing.T) {
	logs := releasedRejections(t)
	for _, name := range []string{"v1", "v2", "v3"} {
		hash, err := os.ReadFile("testdata/" + name + ".hash")
		require.NoError(t, err)
		logs = append(logs, releasedLog{readLog(t, "testdata/"+name+".log"), string(hash)})
	}
	editAllMessages(t)
	var seen editedTextCounts
	for i, log := range logs {
		require.Equal(t, log.hash, seen.replay(t, log.entries).FullHash(), "log %d", i)
	}
	require.Greater(t, seen.errors, 100, "callers get the edited wording")
}

func TestEditedMessages_AreInNoHashSinceVersion4(t *testing.T) {
	logs := [][]fsm.Entry{readLog(t, "testdata/v4.log")}
	for _, log := range releasedRejections(t) {
		// Entry 1 sets the first version of a new cluster. Upgrading later leaves records of both kinds in one state.
		logs = append(logs, logWithUpgradeAt(t, log.entries, 1), logWithUpgradeAt(t, log.entries, 1+len(log.entries)*2/3))
	}
	var seen editedTextCounts
	var hashes []string
	for _, log := range logs {
		hashes = append(hashes, seen.replay(t, log).FullHash())
	}
	editAllMessages(t)
	for i, log := range logs {
		require.Equal(t, hashes[i], seen.replay(t, log).FullHash(), "log %d", i)
	}
	require.True(t, seen.errors > 0 && seen.causes > 0 && seen.findings > 0, "the edited wording is stored: %+v", seen)
}

// logWithUpgradeAt replaces one entry with the upgrade to state version 4, so that all other entries keep their revisions.
func logWithUpgradeAt(t *testing.T, log []fsm.Entry, at int) []fsm.Entry {
	command, err := fsm.EncodeCommand(fsm.RaiseVersion{Version: 4})
	require.NoError(t, err)
	upgraded := append([]fsm.Entry(nil), log...)
	if at < len(log) {
		upgraded[at].Data = (&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: command}).Encode()
	}
	return upgraded
}

func TestRetry_ReturnsCurrentWordingUnderEveryVersion(t *testing.T) {
	t.Parallel()
	for _, n := range []*node{nodeAtOldestVersion(t), newNode(t)} {
		p := n.proposalFromAnn(
			fsm.TransitionChange{Scope: dev, ID: "0192f000-0000-7000-8000-000000000003", Action: fsm.ChangeActionApprove},
		)
		first := n.requireProposalRejected(model.KindNotFound, p)
		require.NotEqual(t, first.Detail, message.Recall(first, first.Detail).Stored, "this test needs an edited message")
		require.NoError(t, n.store.Load(bytes.NewReader(n.saveSnapshot())))

		again, _ := errors.AsType[*model.Error](n.apply(p).Err)
		require.True(t, again.Replayed)
		require.Equal(t, first.Detail, again.Detail)
	}
}

func TestValidate_RefreshesFindingsOnlyAfterAWrite(t *testing.T) {
	t.Parallel()
	n := newNode(t)
	n.putFlags(flagServingOn("a", ""))
	n.mustApply(fsm.Freeze{Scope: staging, Reason: "first incident"})
	id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionFull))
	validate := changeTransition(staging, id, fsm.ChangeActionValidate)
	require.True(t, n.mustApplyAsUser("ann", validate).Changed)
	require.False(t, n.mustApplyAsUser("ann", validate).Changed)

	n.mustApply(fsm.Freeze{Scope: staging, Reason: "second incident"})
	n.mustApplyAsUser("ann", validate)
	require.Contains(t, n.changeRequest(staging, id).Promotion.Validation.Findings[0].Message, "second incident")
}
