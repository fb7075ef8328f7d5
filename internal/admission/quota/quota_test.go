package quota_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
	"github.com/hoistflags/hoist/internal/admission/quota"
)

var (
	dev     = model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}
	staging = model.Scope{Tenant: fsm.DefaultTenant, Environment: "staging"}
	author  = model.Actor{Kind: "user", ID: "ada"}
	system  = model.Actor{Kind: model.ActorSystem}
)

// leader applies writes as a leader with a quota does.
type leader struct {
	t     *testing.T
	store *fsm.Store
	gate  quota.Gate
	quota quota.Quota
	now   int64
	sent  int
}

func newLeader(t *testing.T) *leader {
	l := &leader{t: t, store: fsm.NewStore(), now: 1_795_000_000_000}
	for _, c := range fsm.BootstrapCommands("a", "0192f000-0000-7000-8000-000000000002", "0192f000-0000-7000-8000-000000000001") {
		require.NoError(t, l.writeAs(system, c))
	}
	return l
}

func (l *leader) submit(p *fsm.Proposal) error {
	return changecheck.Submit(l.t.Context(), l.store.State, p, func(p *fsm.Proposal) error {
		release, err := l.gate.Admit(l.quota, l.store.State, p)
		if err != nil {
			return err
		}
		defer release()
		return l.store.Apply([]fsm.Entry{{Index: l.store.State().Index() + 1, Term: 1, Data: p.Encode()}})[0].Err
	})
}

func (l *leader) writeAs(actor model.Actor, c fsm.Command) error {
	parts, err := fsm.Parts(c, fmt.Sprint("write-", l.sent))
	require.NoError(l.t, err)
	for _, part := range parts {
		l.sent++
		if err := l.submit(&fsm.Proposal{RequestID: fmt.Sprint(l.sent), Actor: actor, At: l.now, Command: part}); err != nil {
			return err
		}
	}
	return nil
}

func (l *leader) mustWrite(commands ...fsm.Command) {
	l.t.Helper()
	for _, c := range commands {
		require.NoError(l.t, l.writeAs(author, c), "%T", c)
	}
}

// open opens a change request or a promotion, and returns an action on it.
func (l *leader) open(scope model.Scope, c fsm.Command, action fsm.ChangeAction) fsm.TransitionChange {
	l.mustWrite(c)
	env, _ := l.store.State().Environment(scope.Tenant, scope.Environment)
	change, _ := env.Opened(l.store.State().Index())
	return fsm.TransitionChange{Scope: scope, ID: change.ID, Action: action}
}

func (l *leader) fill() {
	l.quota = quota.Quota{Bytes: l.store.State().Size(), Source: quota.FromContainer, Server: "one"}
}

func putFlag(t *testing.T, key string, enabled bool, description string) fsm.PutFlag {
	f, err := evaluator.DecodeFlag(fmt.Appendf(nil, `{"key":%q,"type":"boolean","description":%q,"owner":"payments","enabled":%t,`+
		`"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off","rules":[`+
		`{"id":"staff","if":[{"attribute":"email","operator":"ends-with","values":["@shop.example"]}],"then":{"variant":"on"}},`+
		`{"id":"pilot","if":[{"attribute":"country","operator":"in","values":["DE","FR","NL"]}],"then":{"variant":"on"}}],`+
		`"default":{"split":{"weights":[{"variant":"on","weight":25000},{"variant":"off","weight":75000}]}}}`, key, description, enabled))
	require.NoError(t, err)
	return fsm.PutFlag{Scope: dev, Flag: f}
}

// putFlags returns a batch that is too large for one log entry.
func putFlags(t *testing.T, enabled bool, description string) fsm.Batch {
	batch := fsm.Batch{Scope: dev}
	for i := range 400 {
		batch.Commands = append(batch.Commands, putFlag(t, fmt.Sprint("flag-", i), enabled, description))
	}
	return batch
}

func keys(prefix string, count int) (list []string) {
	for i := range count {
		list = append(list, fmt.Sprintf("%s%0*d", prefix, 36-len(prefix), i))
	}
	return list
}

func TestGate_RejectsGrowthHoweverItArrives(t *testing.T) {
	add := fsm.EditMembers{Scope: dev, Key: "customers", Add: keys("new", 500)}
	for name, prepare := range map[string]func(l *leader) (model.Actor, fsm.Command){
		"directly":  func(*leader) (model.Actor, fsm.Command) { return author, add },
		"in stages": func(*leader) (model.Actor, fsm.Command) { return author, putFlags(t, true, "") },
		"beside a kill": func(*leader) (model.Actor, fsm.Command) {
			return author, fsm.Batch{Scope: dev, Commands: []fsm.Command{fsm.Kill{Scope: dev, Key: "a"}, add}}
		},
		"with an enable": func(*leader) (model.Actor, fsm.Command) { return author, putFlag(t, "a", true, "edited") },
		"in a new request": func(*leader) (model.Actor, fsm.Command) {
			return author, fsm.OpenChange{Scope: dev, Title: "more", Commands: []fsm.Command{add}}
		},
		"from an open request": func(l *leader) (model.Actor, fsm.Command) {
			return author, l.open(dev, fsm.OpenChange{Scope: dev, Title: "more", Commands: []fsm.Command{add}}, fsm.ChangeActionApply)
		},
		"at a start time": func(l *leader) (model.Actor, fsm.Command) {
			due := l.open(dev, fsm.OpenChange{Scope: dev, Title: "more", Commands: []fsm.Command{add}, StartAt: l.now + 1000}, fsm.ChangeActionDue)
			l.now += 1000
			return system, due
		},
		"in a promotion": func(l *leader) (model.Actor, fsm.Command) {
			l.mustWrite(fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(0)}})
			action := l.open(staging, fsm.OpenPromotion{Scope: staging, Source: "dev", Type: fsm.PromotionFull}, fsm.ChangeActionValidate)
			l.mustWrite(action)
			action.Action = fsm.ChangeActionApply
			return author, action
		},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLeader(t)
			l.mustWrite(
				putFlag(t, "a", false, ""),
				fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "customers", Include: keys("", 2000)}},
			)
			actor, command := prepare(l)
			l.fill()
			before := l.store.State().Size()
			err := l.writeAs(actor, command)
			require.True(t, quota.IsRejection(err), "%v", err)
			require.Equal(t, before, l.store.State().Size())

			l.quota.Bytes += 4 << 20
			require.NoError(t, l.writeAs(actor, command))
			require.Greater(t, l.store.State().Size(), before)
		})
	}
}

func TestGate_PassesMitigationsAndTheirEndsAboveQuota(t *testing.T) {
	l := newLeader(t)
	l.mustWrite(putFlag(t, "b", true, ""))
	undo := fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "b", Revision: l.store.State().Index()}
	l.mustWrite(putFlag(t, "a", true, ""), putFlag(t, "b", false, "edited"), putFlags(t, true, ""),
		fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "customers", Include: keys("", 5)}})
	cancel := l.open(
		dev,
		fsm.OpenChange{Scope: dev, Title: "edit", Commands: []fsm.Command{putFlag(t, "c", true, "")}},
		fsm.ChangeActionCancel,
	)
	l.quota = quota.Quota{Bytes: 1}

	l.mustWrite(undo,
		fsm.Kill{Scope: dev, Key: "a"}, fsm.Unkill{Scope: dev, Key: "a"},
		fsm.SetEnabled{Scope: dev, Key: "a"}, fsm.SetEnabled{Scope: dev, Key: "a", Enabled: true},
		putFlag(t, "a", false, ""), putFlag(t, "a", true, ""), putFlags(t, false, ""), putFlags(t, true, ""),
		fsm.EditMembers{Scope: dev, Key: "customers", Remove: keys("", 1)}, cancel,
		fsm.DeleteSegment{Scope: dev, Key: "customers"},
	)
	l.mustWrite(l.open(dev, fsm.OpenChange{Scope: dev, Title: "remove", Commands: []fsm.Command{fsm.DeleteFlag{Scope: dev, Key: "b"}}},
		fsm.ChangeActionApply))
	require.True(t, quota.IsRejection(l.writeAs(author, putFlag(t, "new", true, ""))))
	l.mustWrite(fsm.BootstrapToken{ID: "first0000000", Digest: strings.Repeat("0", 64), Owner: "root"})
}

func TestGate_PassesSmallAdditionsToBlockLists(t *testing.T) {
	rule := func(segment, variant string, negate bool) evaluator.Rule {
		clause := evaluator.Clause{Operator: evaluator.OpSegment, Values: []evaluator.Value{evaluator.String(segment)}, Negate: negate}
		return evaluator.Rule{ID: fmt.Sprint(variant, negate), If: []evaluator.Clause{clause}, Then: evaluator.Serve{Variant: variant}}
	}
	blocks, allows := rule("list", "off", false), rule("list", "on", false)
	disabled := allows
	disabled.Disabled = true
	for name, c := range map[string]struct {
		rules  []evaluator.Rule
		added  int
		passes bool
	}{
		"block list":             {[]evaluator.Rule{blocks}, 100, true},
		"exception from a rule":  {[]evaluator.Rule{rule("list", "on", true)}, 1, true},
		"within another segment": {[]evaluator.Rule{rule("outer", "off", false)}, 1, true},
		"beside a disabled rule": {[]evaluator.Rule{disabled, blocks}, 1, true},
		"too many keys":          {[]evaluator.Rule{blocks}, 101, false},
		"unused":                 {nil, 1, false},
		"allow list":             {[]evaluator.Rule{allows}, 1, false},
		"exception from a block": {[]evaluator.Rule{rule("list", "off", true)}, 1, false},
		"both":                   {[]evaluator.Rule{rule("outer", "on", false), blocks}, 1, false},
	} {
		t.Run(name, func(t *testing.T) {
			l, flag := newLeader(t), putFlag(t, "a", true, "")
			flag.Flag.Rules = c.rules
			l.mustWrite(
				fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "list", Include: keys("", 2000)}},
				fsm.PutSegment{
					Scope:   dev,
					Segment: &evaluator.Segment{Key: "outer", Rules: []evaluator.SegmentRule{{If: blocks.If}}},
				},
				flag,
			)
			l.fill()
			err := l.writeAs(author, fsm.EditMembers{Scope: dev, Key: "list", Add: keys("new", c.added)})
			require.Equal(t, c.passes, err == nil, "%v", err)
			require.Equal(t, !c.passes, quota.IsRejection(err), "%v", err)
		})
	}
}

func TestGate_PassesASmallValueOfAConfig(t *testing.T) {
	put := func(key, description, value string) fsm.PutFlag {
		return fsm.PutFlag{Scope: dev, Flag: &evaluator.Flag{
			Key: key, Kind: evaluator.KindConfig, Type: evaluator.TypeString, Description: description, Value: new(evaluator.String(value)),
		}}
	}
	l := newLeader(t)
	l.mustWrite(put("timeout", "", "60s"))
	l.fill()
	l.mustWrite(put("timeout", "", "500ms"))
	for _, c := range []fsm.PutFlag{put("timeout", "edited", "1s"), put("timeout", "", strings.Repeat("9", 2000)), put("new", "", "1s")} {
		require.True(t, quota.IsRejection(l.writeAs(author, c)))
	}
}

func TestGate_PassesRetriesAndWritesWithoutGrowth(t *testing.T) {
	l := newLeader(t)
	for version := range 20 {
		l.mustWrite(putFlag(t, "a", true, fmt.Sprintf("version %02d", version)))
	}
	command, err := fsm.EncodeCommand(putFlag(t, "b", true, ""))
	require.NoError(t, err)
	p := &fsm.Proposal{RequestID: "once", Actor: author, At: l.now, Command: command}
	require.NoError(t, l.submit(p))
	l.mustWrite(fsm.DeleteFlag{Scope: dev, Key: "b"})
	l.quota = quota.Quota{Bytes: 1}

	require.NoError(t, l.submit(p))
	l.mustWrite(putFlag(t, "a", true, "version 20"))
}

func TestGate_CountsWritesInFlight(t *testing.T) {
	l := newLeader(t)
	l.fill()
	l.quota.Bytes += 8000 // one flag
	admit := func(key string) (func(), error) {
		command, err := fsm.EncodeCommand(putFlag(t, key, true, ""))
		require.NoError(t, err)
		return l.gate.Admit(l.quota, l.store.State, &fsm.Proposal{RequestID: key, Actor: author, Command: command})
	}
	release, err := admit("a")
	require.NoError(t, err)
	_, err = admit("b")
	require.True(t, quota.IsRejection(err))
	release()
	_, err = admit("b")
	require.NoError(t, err)
}

func quotaOfContainer(mebibytes int) quota.Quota {
	return quota.Quota{Bytes: quota.ForGoLimit(int64(float64(mebibytes<<20) * quota.GoLimitFraction))}
}

func TestRemedy_NamesMemoryThatEndsTheWarning(t *testing.T) {
	for size := int64(1 << 20); size < 8<<30; size += size / 3 {
		var mebibytes int
		_, err := fmt.Sscanf(quota.Quota{}.Remedy(size), "give every server %d MiB", &mebibytes)
		require.NoError(t, err)
		require.False(t, quotaOfContainer(mebibytes).IsNear(size), size)
	}
	require.Contains(t, quota.Quota{Source: quota.FromSetting}.Remedy(80<<20), "set state_quota to 102MiB")
	require.Contains(t, quota.Quota{Source: quota.FromMachine}.Remedy(80<<20), "640 MiB of memory, and restart")
	require.Contains(t, quota.Quota{Source: quota.FromGoLimit}.Remedy(80<<20), "576 MiB of memory, set GOMEMLIMIT to 518MiB")
}

func TestQuota_MatchesSizingPage(t *testing.T) {
	page, err := os.ReadFile("../../../docs/operations/sizing.md")
	require.NoError(t, err)
	text := strings.ReplaceAll(string(page), ",", "")
	for _, mebibytes := range []int{256, 512, 1024, 2048, 4096} {
		require.Contains(t, text, fmt.Sprintf(" | %d MiB |\n", quotaOfContainer(mebibytes).Bytes>>20))
	}

	l := newLeader(t)
	empty := l.store.State().Size()
	requireRow := func(copies int64) (size int64) {
		size = (l.store.State().Size() - empty) * copies
		memory := strings.Fields(quota.Quota{}.Remedy(size))[3]
		require.Contains(t, text, fmt.Sprintf("| %.0f MiB | %s MiB |", float64(size)/(1<<20), memory))
		return size
	}
	l.mustWrite(putFlag(t, "checkout-new-page", true, "The new checkout page, version 0"))
	requireRow(10_000)
	requireRow(100_000)
	for version := range 20 {
		l.mustWrite(putFlag(t, "checkout-new-page", true, fmt.Sprint("The new checkout page, version ", version+1)))
	}
	const chartDefault = 1024
	require.False(t, quotaOfContainer(chartDefault).IsExceededBy(requireRow(10_000)))
	requireRow(100_000)

	empty = l.store.State().Size()
	l.mustWrite(fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "customers", Include: keys("", 10_000)}})
	requireRow(100)
	requireRow(300)
}
