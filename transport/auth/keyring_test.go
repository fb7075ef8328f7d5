package auth

import (
	"context"
	"encoding/hex"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"connectrpc.com/connect"
	"github.com/go-json-experiment/json"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/source"
)

// caughtUpSource is a source.Source that has caught up.
type caughtUpSource struct{ source.Source }

func (caughtUpSource) Behind() bool { return false }

func TestKeyring_ReportsRevocationOnlyIfItIsCertain(t *testing.T) {
	const id, revoked, unknown = "app000000000", "was revoked", "not known here"
	secret := model.FormatCredential(model.TokenClient, id, "sssssssssssssssssssssssssssssssssssssssssss")
	digest := model.CredentialDigest(secret)
	record := func(expires int64, scope ...string) [][]byte {
		data, err := json.Marshal(fsm.Token{
			ID: id, Digest: hex.EncodeToString(digest[:]), Expires: expires, Grant: model.Grant{Kind: model.TokenClient, Scope: scope},
		})
		require.NoError(t, err)
		return [][]byte{data}
	}
	type message = hoistv1.FollowTokensResponse
	for name, c := range map[string]struct {
		first, second *message
		reconnects    bool
		want          string
	}{
		"revoked":                    {&message{Tokens: record(0)}, &message{Epoch: "a"}, false, revoked},
		"revoked while disconnected": {&message{Tokens: record(0)}, &message{Epoch: "a"}, true, revoked},
		"scoped and revoked":         {&message{ScopedTokens: record(0, "key:a")}, &message{Epoch: "a"}, false, revoked},
		"restored from a backup":     {&message{Tokens: record(0)}, &message{Epoch: "b"}, true, unknown},
		"expired and evicted":        {&message{Tokens: record(1)}, &message{Epoch: "a"}, false, unknown},
		"unreadable":                 {&message{Tokens: record(0)}, &message{Epoch: "a", Tokens: [][]byte{[]byte("[]")}}, false, unknown},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := KeyringConfig{CacheFile: filepath.Join(t.TempDir(), "tokens"), Logger: slog.New(slog.DiscardHandler)}
			open := func() *Keyring {
				k := EmptyKeyring()
				k.cfg = cfg
				k.restore()
				return k
			}
			authenticate := func(k *Keyring) error {
				_, err := New(k, caughtUpSource{}, false, cfg.Logger).Authenticate(http.Header{"X-Api-Key": {secret}})
				return err
			}
			c.first.Epoch, c.first.Complete, c.second.Complete = "a", true, true
			k := open()
			require.NoError(t, k.applyMessage(c.first, true))
			require.NoError(t, k.applyMessage(c.second, c.reconnects))
			require.ErrorContains(t, authenticate(k), c.want)

			k = open()
			require.NoError(t, k.applyMessage(c.second, true))
			require.ErrorContains(t, authenticate(k), c.want, "after a restart")
			require.NoError(t, k.applyMessage(&message{Epoch: "c", Complete: true, Tokens: record(0)}, true))
			require.NoError(t, authenticate(k), "a restore can make the token valid again")
		})
	}
}

func TestKeyring_WarnsAboutUpstreamWithoutAuthentication(t *testing.T) {
	var log strings.Builder
	k := EmptyKeyring()
	k.cfg.Logger = slog.New(slog.NewTextHandler(&log, nil))
	require.NoError(t, k.applyMessage(&hoistv1.FollowTokensResponse{Complete: true}, true))
	require.Empty(t, log.String())
	require.NoError(t, k.applyMessage(&hoistv1.FollowTokensResponse{Complete: true, Open: true}, false))
	require.Contains(t, log.String(), "this edge rejects all clients")
}

// confirmingUpstream confirms its tokens at revision 7 of the epoch "a".
type confirmingUpstream struct {
	hoistv1connect.UnimplementedTokenServiceHandler
}

func (confirmingUpstream) Follow(
	_ context.Context, _ *hoistv1.FollowTokensRequest, stream *connect.ServerStream[hoistv1.FollowTokensResponse],
) error {
	if err := stream.Send(&hoistv1.FollowTokensResponse{Epoch: "a", Complete: true}); err != nil {
		return err
	}
	return stream.Send(&hoistv1.FollowTokensResponse{Epoch: "a", Revision: 7, Complete: true})
}

func TestKeyring_ConfirmsOnlyCurrentTokens(t *testing.T) {
	_, handler := hoistv1connect.NewTokenServiceHandler(confirmingUpstream{})
	server := httptest.NewServer(handler)
	defer server.Close()
	upstream, err := client.OpenServices(client.ServicesConfig{Address: server.URL, HTTPClient: server.Client()})
	require.NoError(t, err)
	k := EmptyKeyring()
	k.status.Store(nil)
	require.ErrorIs(t, k.Confirm(t.Context()), errNoUpstream)
	k.upstream.Store(upstream)
	for _, outdated := range []keyringState{{epoch: "a", revision: 6}, {epoch: "b", revision: 7}} {
		k.replace(outdated)
		require.ErrorContains(t, k.Confirm(t.Context()), "tokens differ")
	}
	k.replace(keyringState{epoch: "a", revision: 7})
	require.NoError(t, k.Confirm(t.Context()))
}

// scriptedUpstream sends one message on each stream, or fails the stream if that message is nil.
type scriptedUpstream struct {
	hoistv1connect.UnimplementedTokenServiceHandler
	messages []*hoistv1.FollowTokensResponse
}

func (u *scriptedUpstream) Follow(
	_ context.Context, _ *hoistv1.FollowTokensRequest, stream *connect.ServerStream[hoistv1.FollowTokensResponse],
) error {
	var m *hoistv1.FollowTokensResponse
	if len(u.messages) > 0 {
		m, u.messages = u.messages[0], u.messages[1:]
	}
	if m == nil {
		return connect.NewError(connect.CodeUnavailable, nil)
	}
	return stream.Send(m)
}

func (u *scriptedUpstream) Do(r *http.Request) (*http.Response, error) {
	_, handler := hoistv1connect.NewTokenServiceHandler(u)
	response := httptest.NewRecorder()
	handler.ServeHTTP(response, r)
	return response.Result(), nil
}

func TestKeyring_WarnsOnceUntilTokensAreConfirmed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		type message = hoistv1.FollowTokensResponse
		stale, confirmed := &message{Epoch: "a", Revision: 7, Complete: true}, &message{Epoch: "a", Complete: true}
		var log strings.Builder
		k, err := OpenKeyring(KeyringConfig{
			Addresses: []string{"http://node"}, Environments: []string{"dev"}, Logger: slog.New(slog.NewTextHandler(&log, nil)),
			HTTPClient: &scriptedUpstream{messages: []*message{nil, stale, nil, stale, nil, confirmed, nil}},
		})
		require.NoError(t, err)
		time.Sleep(time.Minute)
		require.NoError(t, k.Close())
		require.Equal(t, 2, strings.Count(log.String(), "token stream failed"))
	})
}

func TestKeyring_RejectsTokensOfLaggingUpstream(t *testing.T) {
	k := EmptyKeyring()
	apply := func(epoch string, revision uint64) error {
		return k.applyMessage(&hoistv1.FollowTokensResponse{Complete: true, Epoch: epoch, Revision: revision}, true)
	}
	require.NoError(t, apply("a", 7))
	require.ErrorContains(t, apply("a", 6), "are older than this edge's")
	require.NoError(t, apply("b", 6), "a restore starts another epoch")
}

func TestKeyring_RejectsTokensOfLaggingUpstreamAfterRestart(t *testing.T) {
	cfg := KeyringConfig{CacheFile: filepath.Join(t.TempDir(), "tokens"), Logger: slog.New(slog.DiscardHandler)}
	restartAndApply := func(revision uint64) error {
		k := EmptyKeyring()
		k.cfg = cfg
		k.restore()
		_, _, tokens := k.Tokens()
		require.Empty(t, tokens, "the position is not a token")
		return k.applyMessage(&hoistv1.FollowTokensResponse{Complete: true, Epoch: "a", Revision: revision}, true)
	}
	require.NoError(t, restartAndApply(7))
	require.ErrorContains(t, restartAndApply(6), "are older than this edge's")
	require.NoError(t, restartAndApply(7))
	require.NoError(t, restartAndApply(0), "the leader has confirmed these tokens")
	require.NoError(t, restartAndApply(6))
}
