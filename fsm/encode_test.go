package fsm_test

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

func TestEncodeCommand_RoundTrip(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		c := generateCommand(rt, 1)
		b, err := fsm.EncodeCommand(c)
		require.NoError(rt, err)
		back, err := fsm.DecodeCommand(b)
		require.NoError(rt, err)
		again, err := fsm.EncodeCommand(back)
		require.NoError(rt, err)
		require.Equal(rt, b, again)
		require.Equal(rt, c.Verb(), back.Verb())
	})
	n := newNode(t)
	for _, c := range []fsm.Command{
		fsm.LeaderEstablished{Term: 3, ServerID: "s", ClusterID: "c", Epoch: "e", OldestVersion: 1, NewestVersion: 2},
		fsm.RaiseVersion{Version: 2}, fsm.Checksum{Index: 4096, Hash: "ab"}, fsm.CreateTenant{Tenant: "t", Name: "T"},
		fsm.CreateEnvironment{Tenant: "t", Environment: "e", Name: "E"},
		fsm.Stage{Scope: dev, Change: "c", Part: 2, Fragment: []byte{1, 2, 3}, Last: true},
		fsm.Stage{Scope: dev, Change: "c", Commands: []fsm.Command{fsm.Unkill{Scope: dev, Key: "a"}}},
		fsm.Commit{Scope: dev, Change: "c", Parts: 3, Hash: "ab"},
		fsm.SetPolicy{
			Scope: dev, Policy: model.Policy{RequiredApprovals: ptr(2), AllowFrom: &[]string{"qa"}, Protected: ptr(true)}, Reset: true,
		},
		fsm.OrderEnvironments{Tenant: "t", Environments: []string{"b", "a"}},
		fsm.OpenChange{Scope: dev, Title: "t", Since: 7, Commands: []fsm.Command{fsm.Unkill{Scope: dev, Key: "a"}}},
		fsm.RequestReview{Scope: dev, ID: "c", Reviewers: []string{"bob"}, Comment: "please"},
		fsm.EditChange{Scope: dev, ID: "c", Commands: []fsm.Command{fsm.Unkill{Scope: dev, Key: "a"}}},
		fsm.OpenPromotion{Scope: dev, Source: "qa", Type: fsm.PromotionPattern, KeyPatterns: []string{"a*"}, Notes: "n"},
		fsm.TransitionChange{Scope: dev, ID: "c", Action: fsm.ChangeActionSchedule, Hash: "ab", At: 9, Zone: "UTC", Force: true},
	} {
		back, err := fsm.DecodeCommand(n.encode(c))
		require.NoError(t, err)
		require.Equal(t, c, back)
	}
}

func TestProposal_RoundTrip(t *testing.T) {
	proptest.Check(t, func(rt *rapid.T) {
		p := &fsm.Proposal{RequestID: rapid.String().Draw(rt, "id"), At: rapid.Int64().Draw(rt, "at"),
			Actor: model.Actor{
				Kind: rapid.String().Draw(rt, "kind"), ID: rapid.String().Draw(rt, "actor"), Email: rapid.String().Draw(rt, "email"),
			},
			Comment:        rapid.String().Draw(rt, "comment"),
			ControllerTerm: rapid.Uint64().Draw(rt, "term"), Command: rapid.SliceOfN(rapid.Byte(), 1, 30).Draw(rt, "command")}
		if rapid.Bool().Draw(rt, "expected") {
			revision := rapid.Uint64().Draw(rt, "revision")
			p.ExpectedRevision = &revision
		}
		if rapid.Bool().Draw(rt, "late") {
			p.CheckedThrough = rapid.Uint64().Draw(rt, "checked")
		}
		if rapid.Bool().Draw(rt, "baselines") {
			p.Baselines = map[string]model.Measurement{"errors": {At: p.At, Verdict: model.VerdictSuccessful, Value: "[0.01]"}}
		}
		back, err := fsm.DecodeProposal(p.Encode())
		require.NoError(rt, err)
		require.Equal(rt, p, back)
	})
}

// Enable, disable and kill never carry a whole flag.
func TestEncodeCommand_SmallCommandsStaySmall(t *testing.T) {
	n := newNode(t)
	for _, c := range []fsm.Command{
		fsm.SetEnabled{Scope: model.Scope{Tenant: "default", Environment: "production"}, Key: "checkout-with-a-long-name", Enabled: true},
		fsm.Kill{Scope: model.Scope{Tenant: "default", Environment: "production"}, Key: "checkout-with-a-long-name"},
	} {
		p := n.proposalFromAnn(c)
		p.RequestID = uuid7WithMillisAndSeq(startMillis, 1)
		p.At = startMillis
		require.LessOrEqual(t, len(p.Encode()), 200)
	}
}

func TestEncodeCommand_BatchEncodesScopeOnce(t *testing.T) {
	b := newNode(t).encode(fsm.Batch{
		Scope: dev, Commands: []fsm.Command{fsm.Unkill{Scope: dev, Key: "a"}, fsm.Unkill{Scope: dev, Key: "b"}},
	})
	require.Equal(t, 1, strings.Count(string(b), "environment"))
}

func TestAdmit_RejectsMalformedCommands(t *testing.T) {
	n := newNode(t)
	scope := `"tenant":"default","environment":"dev",`
	for name, data := range map[string][]byte{
		"empty":           {},
		"newer version":   append([]byte{2, 1, 0}, "{}"...),
		"unknown type":    append([]byte{1, 99, 0}, "{}"...),
		"unknown member":  append([]byte{1, 10, 0}, `{`+scope+`"key":"a","force":true}`...),
		"duplicate":       append([]byte{1, 10, 0}, `{`+scope+`"key":"a","key":"b"}`...),
		"other case":      append([]byte{1, 10, 0}, `{`+scope+`"Key":"a"}`...),
		"trailing":        append([]byte{1, 10, 0}, `{`+scope+`"key":"a"}}`...),
		"member of flag":  append([]byte{1, 6, 0}, `{`+scope+`"flag":{"key":"a","typ":"boolean"}}`...),
		"nested unknown":  append([]byte{1, 15, 0}, `{`+scope+`"commands":[{"type":99,"body":{}}]}`...),
		"invalid UTF-8":   append([]byte{1, 10, 0}, "{"+scope+"\"key\":\"\xff\"}"...),
		"flag is missing": append([]byte{1, 6, 0}, `{`+scope+`"flag":null}`...),
	} {
		t.Run(name, func(t *testing.T) {
			p := n.proposalFromAnn(fsm.CreateTenant{Tenant: "x"})
			p.Command = data
			var e *model.Error
			require.ErrorAs(t, n.store.State().Admit(p), &e)
			require.Contains(t, []model.Kind{model.KindMalformed, model.KindInvalid}, e.Kind)
		})
	}
}

func FuzzDecodeCommand(f *testing.F) {
	n := newNode(f)
	f.Add(n.encode(putFlagCommand(f, flagServingOn("checkout", ""))))
	f.Add(n.encode(fsm.Batch{Scope: dev, Commands: []fsm.Command{fsm.Unkill{Scope: dev, Key: "a"}}}))
	f.Fuzz(func(t *testing.T, data []byte) {
		c, err := fsm.DecodeCommand(data)
		if err != nil {
			return
		}
		b, err := fsm.EncodeCommand(c)
		require.NoError(t, err)
		back, err := fsm.DecodeCommand(b)
		require.NoError(t, err)
		again, err := fsm.EncodeCommand(back)
		require.NoError(t, err)
		require.Equal(t, b, again)
	})
}

func FuzzDecodeProposal(f *testing.F) {
	f.Add((&fsm.Proposal{RequestID: "a", Command: []byte{1}}).Encode())
	f.Fuzz(func(_ *testing.T, data []byte) {
		_, _ = fsm.DecodeProposal(data)
	})
}

func TestEncodeCommand_RejectsWhatTheLogCannotHold(t *testing.T) {
	invalid := fsm.Kill{Scope: dev, Key: "a", Reason: "\xff"}
	for name, c := range map[string]struct {
		command fsm.Command
		want    string
	}{
		"nil":                  {nil, "commands are passed by value"},
		"pointer":              {&fsm.Kill{Scope: dev, Key: "a"}, "commands are passed by value"},
		"invalid UTF-8":        {invalid, "UTF-8"},
		"invalid nested text":  {devBatch(fsm.Kill{Key: "a"}, invalid), "command 1: "},
		"invalid request text": {fsm.OpenChange{Scope: dev, Title: "\xff"}, "UTF-8"},
	} {
		_, err := fsm.EncodeCommand(c.command)
		require.ErrorContains(t, err, c.want, name)
		_, err = fsm.Split(c.command, "change")
		require.ErrorContains(t, err, c.want, name)
	}
}

func TestDecodeCommand_RejectsDamagedEncodings(t *testing.T) {
	flag := string(decodeFlag(t, flagServingOn("a", "")).Canonical())
	batch := func(list string) []byte {
		return append([]byte{1, 15, 0}, `{"tenant":"default","environment":"dev","commands":`+list...)
	}
	const put = `{"type":6,"body":{"flag":`
	_, err := fsm.DecodeCommand(batch(`[` + put + flag + `}}]}`))
	require.NoError(t, err)
	for name, c := range map[string]struct {
		data []byte
		want string
	}{
		"truncated type number":  {[]byte{1, 0x80}, "cut off"},
		"no flags byte":          {[]byte{1, 15}, "cut off"},
		"flag without a command": {batch(`[` + flag + `}}]}`), "batch.apply"},
		"command without a flag": {batch(`[` + put + `}}]}`), "batch.apply"},
		"unclosed command":       {batch(`[` + put + flag + `]}`), "batch.apply"},
	} {
		_, err := fsm.DecodeCommand(c.data)
		require.ErrorContains(t, err, c.want, name)
		require.Equal(t, model.KindMalformed, errorKind(err), name)
	}
}

func TestDecodeCommand_NamesTheFieldOfAnInvalidDefinition(t *testing.T) {
	_, err := fsm.DecodeCommand(append([]byte{1, 6, 0}, `{"tenant":"default","environment":"dev","flag":{"key":"a","enabled":1}}`...))
	var e *model.Error
	require.ErrorAs(t, err, &e)
	require.NotEmpty(t, e.Problems)
	require.Contains(t, e.Problems[0].Field, "enabled")
}

func TestDecodeProposal_RejectsUnknownAndTruncatedEncodings(t *testing.T) {
	valid := (&fsm.Proposal{RequestID: "request"}).Encode()
	withVerdict := (&fsm.Proposal{Verdict: &verdict.Change{}}).Encode()
	withBaselines := (&fsm.Proposal{Baselines: map[string]model.Measurement{"errors": {Value: "[0]"}}}).Encode()
	for name, c := range map[string]struct {
		data []byte
		want string
	}{
		"only a version": {valid[:1], "unknown version"},
		"newer version":  {append([]byte{3}, valid[1:]...), "unknown version"},
		"truncated":      {valid[:len(valid)-1], "truncated"},

		"malformed verdict":           {bytes.Replace(withVerdict, []byte("{"), []byte("["), 1), "invalid verdict"},
		"truncated verdict":           {withVerdict[:len(withVerdict)-1], "truncated"},
		"unknown field of a baseline": {bytes.Replace(withBaselines, []byte(`"value"`), []byte(`"other"`), 1), "invalid baselines"},
		"truncated baselines":         {withBaselines[:len(withBaselines)-1], "truncated"},
	} {
		_, err := fsm.DecodeProposal(c.data)
		require.ErrorContains(t, err, c.want, name)
	}
}
