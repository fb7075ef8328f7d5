package service_test

import (
	"context"
	"runtime/debug"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
	"github.com/hoistflags/hoist/transport/limit"
)

func TestWatch_SendsOnlyChangedResults(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		web, _, stop := apitest.StartInMemoryServer(t, n)
		defer stop()
		who, err := structpb.NewStruct(map[string]any{"targetingKey": "user-1", "country": "FR"})
		require.NoError(t, err)
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		stream, err := hoistv1connect.NewEvaluationServiceClient(web, "http://node").Watch(ctx,
			&hoistv1.WatchRequest{Context: who, Keys: []string{"theme", "later", "hidden"}})
		require.NoError(t, err)
		next := func() *hoistv1.WatchResponse {
			t.Helper()
			require.True(t, stream.Receive(), stream.Err())
			return stream.Msg()
		}
		first := next()
		require.True(t, first.GetReset_())
		require.Len(t, first.GetEvaluations(), 1)
		require.Equal(t, "blue", first.GetEvaluations()[0].GetValue().GetStringValue())

		// Nothing is sent for another flag, or for a change that leaves this context's result the same.
		n.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "banner", Enabled: false})
		theme := n.Flag(t, "theme")
		theme.Rules[0].If[0].Values = append(theme.Rules[0].If[0].Values, evaluator.String("IT"))
		n.Write(t, fsm.PutFlag{Scope: apitest.DevScope, Flag: theme})
		synctest.Wait()
		n.PutFlagJSON(t, apitest.BoolFlagServing("later", "on"))
		require.Equal(t, "later", next().GetEvaluations()[0].GetKey())
		n.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "theme", Enabled: false})
		require.Equal(t, "DISABLED", next().GetEvaluations()[0].GetReason())
		gone := n.Write(t, fsm.DeleteFlag{Scope: apitest.DevScope, Key: "later"})
		m := next()
		require.Equal(t, []string{"later"}, m.GetRemoved())
		require.Equal(t, gone.Revision, m.GetPosition().GetRevision())

		began := time.Now()
		require.Empty(t, next().GetEvaluations(), "a sign of life")
		require.Equal(t, 15*time.Second, time.Since(began))
		cancel()
		stream.Close()
	})
}

// Client tokens are public, so any visitor could open streams until the server's limit is reached.
func TestStreams_ReserveCapacityForServerTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		page, backend := n.CreateToken(t, "page", apitest.ClientGrant()), n.CreateToken(t, "backend", apitest.ServerGrant())
		web, _, stop := apitest.StartInMemoryServer(t, n, apitest.WithAuth, func(cfg *transport.Config) { cfg.MaxStreams = 10 })
		defer stop()
		uri := apitest.StreamURI(t, apitest.EvaluateBulk(t, web, "", apitest.BearerHeader(page)...))
		refused := 0
		for range 20 {
			s := apitest.OpenEventStream(t, web, uri)
			defer s.Close()
			if s.AskedToRetry() {
				refused++
			}
		}
		require.Positive(t, refused)
		apitest.OpenEventStream(t, web, apitest.StreamURI(t, apitest.EvaluateBulk(t, web, "", apitest.BearerHeader(backend)...))).
			ReadPreamble().Close()
	})
}

func TestWatch_FollowsDependenciesAndVisibility(t *testing.T) {
	for name, keys := range map[string][]string{"all flags": nil, "a repeated key": {"child", "child"}} {
		t.Run(name, func(t *testing.T) {
			n := apitest.NewGoldenNode(t)
			n.PutFlagJSON(t, apitest.BoolFlagServing("parent", "on"))
			child := n.Flag(t, "parent")
			child.Key, child.Off, child.ClientVisible = "child", "off", true
			child.Prerequisites = []evaluator.Prerequisite{{Flag: "parent", Variants: []string{"on"}}}
			n.PutFlag(t, child)
			web, _ := apitest.StartServer(t, n, apitest.WithAuth)
			ctx, call := connect.NewClientContext(t.Context())
			call.RequestHeader().Set("Authorization", "Bearer "+n.CreateToken(t, "page", apitest.ClientGrant()))
			stream, err := hoistv1connect.NewEvaluationServiceClient(web.Client(), web.URL).Watch(ctx, &hoistv1.WatchRequest{Keys: keys})
			require.NoError(t, err)
			next := func() (changes []string) {
				for len(changes) == 0 {
					require.True(t, stream.Receive(), stream.Err())
					changes = stream.Msg().GetRemoved()
					for _, e := range stream.Msg().GetEvaluations() {
						changes = append(changes, e.GetKey()+"="+e.GetVariant())
					}
				}
				return changes
			}
			setVisible := func(visible bool) {
				flag := n.Flag(t, "child")
				flag.ClientVisible = visible
				n.PutFlag(t, flag)
			}
			require.Contains(t, next(), "child=on")
			n.Write(t, fsm.SetEnabled{Scope: apitest.DevScope, Key: "parent", Enabled: false})
			require.Equal(t, []string{"child=off"}, next())
			setVisible(false)
			require.Equal(t, []string{"child"}, next())
			setVisible(true)
			require.Equal(t, []string{"child=off"}, next())
		})
	}
}

func TestWatch_RejectsStreamBeyondMemoryBudget(t *testing.T) {
	web, _ := apitest.StartServer(t, apitest.NewGoldenNode(t), func(cfg *transport.Config) {
		defer debug.SetMemoryLimit(debug.SetMemoryLimit(64 << 10))
		cfg.Memory = limit.NewMemory()
	})
	stream, err := hoistv1connect.NewEvaluationServiceClient(web.Client(), web.URL).Watch(t.Context(), &hoistv1.WatchRequest{})
	require.NoError(t, err)
	defer stream.Close()
	require.False(t, stream.Receive())
	require.ErrorContains(t, stream.Err(), "too little free memory")
}
