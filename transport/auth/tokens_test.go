package auth

import "github.com/hoistflags/hoist/transport/source"

import (
	"encoding/hex"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// fakeTokenSource is a fake TokenSource.
type fakeTokenSource struct {
	revision uint64
	tokens   []*fsm.Token
}

func (s *fakeTokenSource) Version() (string, uint64)              { return "e", s.revision }
func (s *fakeTokenSource) Tokens() (string, uint64, []*fsm.Token) { return "e", s.revision, s.tokens }

func (s *fakeTokenSource) addToken(name string, g model.Grant) http.Header {
	s.revision++
	id := (name + "000000000000")[:12]
	text := model.FormatCredential(g.Kind, id, (name + strings.Repeat("s", 43))[:43])
	digest := model.CredentialDigest(text)
	s.tokens = append(s.tokens, &fsm.Token{ID: id, Digest: hex.EncodeToString(digest[:]), Grant: g, Revision: s.revision})
	return http.Header{"Authorization": {"Bearer " + text}}
}

// Authentication costs one atomic load, one map lookup and one hash.
func TestAuthenticate_DoesNotAllocate(t *testing.T) {
	k := &fakeTokenSource{}
	g := New(k, source.Local{}, false, nil)
	header := k.addToken("srv", model.Grant{Kind: model.TokenServer, Tenant: "default", Environments: []string{"dev"}})
	p, err := g.Authenticate(header)
	require.NoError(t, err)
	require.Equal(t, model.Scope{Tenant: "default", Environment: "dev"}, p.Scope)
	require.Zero(t, testing.AllocsPerRun(200, func() {
		if _, err := g.Authenticate(header); err != nil {
			panic(err)
		}
	}))
}

// Unchanged tokens keep their precomputed data, and deleted tokens are removed.
func TestTokenSet_TracksTokenChanges(t *testing.T) {
	k := &fakeTokenSource{}
	g := New(k, source.Local{}, false, nil)
	first := k.addToken("first", model.Grant{Kind: model.TokenServer, Rate: 5})
	p, err := g.Authenticate(first)
	require.NoError(t, err)
	k.addToken("second", model.Grant{Kind: model.TokenServer})
	again, err := g.Authenticate(first)
	require.NoError(t, err)
	require.Same(t, p, again)
	k.tokens, k.revision = k.tokens[1:], k.revision+1
	_, err = g.Authenticate(first)
	require.Error(t, err)
	k.tokens[0] = &fsm.Token{ID: k.tokens[0].ID, Digest: "no hex", Grant: k.tokens[0].Grant}
	k.revision++
	require.Error(t, g.Current().ByID[k.tokens[0].ID].Check(time.Now()))
}

func BenchmarkAdmit(b *testing.B) {
	k := &fakeTokenSource{}
	g := New(k, source.Local{}, false, nil)
	for _, name := range []string{"a", "b", "c"} {
		k.addToken(name, model.Grant{Kind: model.TokenServer})
	}
	header := k.addToken("srv", model.Grant{Kind: model.TokenServer})
	b.ReportAllocs()
	for b.Loop() {
		if _, err := g.Authenticate(header); err != nil {
			b.Fatal(err)
		}
	}
}

func TestPresentable_RejectsControlCharacters(t *testing.T) {
	for _, text := range []string{"a\x1b", "a\x7f", "a\u009b", "a\u202e"} {
		require.False(t, Presentable(text, 100), "%q", text)
	}
	require.True(t, Presentable("größe", 100))
}
