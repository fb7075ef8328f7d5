package service_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// startServerWithFlagsAAndB serves the flags a and b. The returned function reads a flag.
func startServerWithFlagsAAndB(t *testing.T) (*client.Services, func(key string) *hoistv1.FlagState) {
	t.Helper()
	n := apitest.NewNodeAtNewestVersion(t)
	n.PutFlagJSON(t, apitest.BoolFlagServing("a", "on"))
	n.PutFlagJSON(t, apitest.BoolFlagServing("b", "on"))
	web, _ := apitest.StartServer(t, n)
	api := apitest.NewConnectClient(t, web.URL)
	return api, func(key string) *hoistv1.FlagState {
		got, err := api.Flags.Get(t.Context(), &hoistv1.GetFlagRequest{Key: key})
		require.NoError(t, err)
		return got.GetState()
	}
}

func TestEditTags_EditsAllFlagsOrNone(t *testing.T) {
	api, get := startServerWithFlagsAAndB(t)
	edit := func(keys, add, remove []string) error {
		_, err := api.Flags.EditTags(t.Context(), &hoistv1.EditTagsRequest{Keys: keys, Add: add, Remove: remove})
		return err
	}
	require.NoError(t, edit([]string{"a"}, []string{"q3", "old", "web"}, nil))
	require.NoError(t, edit([]string{"b", "a", "b"}, []string{"web", "new"}, []string{"old"}))
	require.ErrorContains(t, edit([]string{"a", "missing"}, []string{"lost"}, nil), "not found")
	require.ErrorContains(t, edit([]string{"a"}, []string{"x"}, []string{"x"}), "both added and removed")
	require.ErrorContains(t, edit([]string{"a"}, nil, nil), "1 to 100 tags")
	require.ErrorContains(t, edit(nil, []string{"x"}, nil), "at least one flag")
	require.Equal(t, []string{"new", "q3", "web"}, get("a").GetFlag().GetTags())
	require.Equal(t, []string{"new", "web"}, get("b").GetFlag().GetTags())
}

func TestFlagState_NamesLastAuthor(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	n.PutFlagJSON(t, apitest.BoolFlagServing("a", "on"))
	n.PutFlagJSON(t, apitest.BoolFlagServing("b", "on"))
	web, _ := apitest.StartServer(t, n)
	done := apitest.Post(t, web.URL+hoistv1connect.FlagServiceSetEnabledProcedure, `{"key":"a"}`, "X-User-ID", "bob")
	require.Equal(t, "bob", apitest.JSONField(t, done.Body, "state", "updatedBy", "id"))

	list, err := apitest.NewConnectClient(t, web.URL).Flags.List(t.Context(), &hoistv1.ListFlagsRequest{})
	require.NoError(t, err)
	require.Equal(t, []string{"bob", "ann"}, []string{list.GetFlags()[0].GetUpdatedBy().GetId(), list.GetFlags()[1].GetUpdatedBy().GetId()})
}

func TestSetArchived_ArchivesAllFlagsOrNone(t *testing.T) {
	api, get := startServerWithFlagsAAndB(t)
	archive := func(base uint64, keys ...string) error {
		_, err := api.Flags.SetArchived(t.Context(),
			&hoistv1.SetArchivedRequest{Keys: keys, Archived: true, ConfirmedKeys: keys, BaseRevision: base})
		return err
	}
	require.ErrorContains(t, archive(0, "a", "missing"), "does not exist")
	require.ErrorContains(t, archive(get("a").GetRevision(), "a", "b"), "was changed at revision")
	require.False(t, get("a").GetFlag().GetArchived())
	require.NoError(t, archive(get("b").GetRevision(), "a", "b"))
	require.True(t, get("a").GetFlag().GetArchived())
	require.Equal(t, get("a").GetRevision(), get("b").GetRevision())
}

func TestSetOwner_RejectsEditAfterBaseRevision(t *testing.T) {
	api, get := startServerWithFlagsAAndB(t)
	base := get("b").GetRevision()
	transfer := func(owner string, keys ...string) error {
		_, err := api.Flags.SetOwner(t.Context(), &hoistv1.SetOwnerRequest{Keys: keys, Owner: owner, BaseRevision: base})
		return err
	}
	require.NoError(t, transfer("search", "b"))
	require.ErrorContains(t, transfer("payments", "a", "b"), "was changed at revision")
	require.Equal(t, []string{"", "search"}, []string{get("a").GetFlag().GetOwner(), get("b").GetFlag().GetOwner()})
}

func TestKill_SkipsUnkillableFlagsOnRequest(t *testing.T) {
	api, get := startServerWithFlagsAAndB(t)
	_, err := api.Flags.Kill(t.Context(), &hoistv1.KillRequest{Keys: []string{"a", "missing"}})
	require.Error(t, err)
	_, err = api.Flags.Kill(t.Context(), &hoistv1.KillRequest{Keys: []string{"missing"}, SkipUnkillable: true})
	require.Error(t, err, "a kill of nothing must not look like a success")
	out, err := api.Flags.Kill(t.Context(), &hoistv1.KillRequest{Keys: []string{"a", "missing"}, SkipUnkillable: true})
	require.NoError(t, err)
	require.Equal(t, map[string]string{"missing": "not defined in dev"}, out.GetSkipped())
	require.True(t, get("a").GetKilled())
}

func TestExpectedUser_RejectsWritesOfAnotherUserExceptKills(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	n.PutFlagJSON(t, apitest.BoolFlagServing("a", "on"))
	web, _ := apitest.StartServer(t, n)
	post := func(procedure, body, expected string) string {
		return string(apitest.Post(t, web.URL+procedure, body, "X-User-ID", "bob b", "Hoist-Expected-User", expected).Body)
	}
	const rejection = "now signed in as bob b"
	require.Contains(t, post(hoistv1connect.FlagServiceSetEnabledProcedure, `{"key":"a"}`, "ann"), rejection)
	require.Contains(t, post(hoistv1connect.FlagServiceKillProcedure, `{"key":"a","write":{"changeTitle":"Kill"}}`, "ann"), rejection)
	require.Contains(t, post(hoistv1connect.FlagServiceGetProcedure, `{"key":"a"}`, "ann"), `"enabled":true`)
	require.Contains(t, post(hoistv1connect.FlagServiceKillProcedure, `{"key":"a"}`, "ann"), `"killed":true`)
	require.Contains(t, post(hoistv1connect.FlagServiceSetEnabledProcedure, `{"key":"a"}`, "bob%20b"), `"changed":true`)
}
