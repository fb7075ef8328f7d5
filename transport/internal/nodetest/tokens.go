package nodetest

import (
	"encoding/hex"
	"strings"
	"testing"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// CreateToken creates a token and returns its credential, which is derived from the name and kind.
func (n *Node) CreateToken(t testing.TB, name string, g model.Grant) string {
	t.Helper()
	return n.CreateExpiringToken(t, name, g, 0)
}

// CreateExpiringToken creates a token that expires after life, or never if life is 0.
func (n *Node) CreateExpiringToken(t testing.TB, name string, g model.Grant, life time.Duration) string {
	t.Helper()
	if g.Tenant == "" {
		g.Tenant = "default"
	}
	if g.Kind == "" {
		g.Kind = model.TokenAdmin
	}
	if g.Owner == "" {
		g.Owner = name
	}
	text := TokenCredential(g.Kind, name)
	sum := model.CredentialDigest(text)
	n.Write(t, fsm.CreateToken{ID: TokenID(name), Digest: hex.EncodeToString(sum[:]), Grant: g, For: model.Duration(life.Milliseconds())})
	return text
}

func (n *Node) RevokeToken(t testing.TB, name string) {
	t.Helper()
	n.Write(t, fsm.RevokeToken{Tenant: "default", ID: TokenID(name), Reason: "test"})
}

func TokenID(name string) string { return (name + "000000000000")[:12] }

func TokenCredential(kind model.TokenKind, name string) string {
	return model.FormatCredential(kind, TokenID(name), (name + strings.Repeat("s", 43))[:43])
}

// ServerGrant returns the grant of a server token for dev.
func ServerGrant() model.Grant {
	return model.Grant{Kind: model.TokenServer, Environments: []string{"dev"}}
}

// ClientGrant returns the grant of a client token for dev.
func ClientGrant() model.Grant {
	return model.Grant{
		Kind:         model.TokenClient,
		Environments: []string{"dev"},
		Origins:      []string{"https://app.example.com", "http://localhost:*"},
	}
}
