package ofrep

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/auth"
)

// streamToken authorizes only the event stream of one scope. An EventSource cannot send credentials and reuses its URL for as long as the
// browser tab is open, so the token is stateless and valid for as long as its parent API token. It is constant within a time slot.
type streamToken struct {
	id         string // ID of the parent token; "open" if authentication is disabled
	scope      model.Scope
	visibility string // kind of the parent token: srv sees all flags, cli only client-visible ones
	slot       int64  // time since 1970, in units of slotLength
}

const (
	slotLength       = 15 * time.Minute
	openID           = "open"
	serverVisibility = "srv"
	tokenFormat      = "1"
)

// streamTokenOf returns a caller's stream token at a given time. The epoch is part of the signing key, not of the token.
func streamTokenOf(v caller, now time.Time) streamToken {
	t := streamToken{id: openID, scope: v.scope, visibility: serverVisibility, slot: now.Unix() / int64(slotLength/time.Second)}
	if v.token != nil {
		t.id = v.token.Record.ID
	}
	if v.Client {
		t.visibility = string(model.TokenClient)
	}
	return t
}

// client reports whether the stream is restricted to client-visible flags.
func (t streamToken) client() bool { return t.visibility == string(model.TokenClient) }

// nextSlotEnd returns the last field of the payload. It limits nothing, but servers of other releases sign it too.
func (t streamToken) nextSlotEnd() time.Time {
	return time.Unix((t.slot+2)*int64(slotLength/time.Second), 0)
}

func (t streamToken) payload() string {
	return strings.Join([]string{
		tokenFormat, t.id, t.scope.Tenant, t.scope.Environment, t.visibility,
		strconv.FormatInt(t.slot, 10), strconv.FormatInt(t.nextSlotEnd().Unix(), 10),
	}, "\x00")
}

// sign renders the token: base64url(payload) "." base64url(HMAC-SHA256).
func (t streamToken) sign(key []byte) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(t.payload()))
	return base64.RawURLEncoding.EncodeToString([]byte(t.payload())) + "." + base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

// verify parses a stream token and checks its signature and its parent token. since is the position in the stream URL. Its epoch is the one
// in which the token was signed, which differs from the current epoch after a restore.
func (hd *Handler) verify(text, since string, now time.Time) (streamToken, *auth.Token, error) {
	invalid := &model.Error{
		Kind:   model.KindUnknownToken,
		Op:     "open stream",
		Target: "stream token",
		Detail: "it is no longer valid; evaluate all flags to get a new one",
	}
	head, _, ok := strings.Cut(text, ".")
	payload, err := base64.RawURLEncoding.DecodeString(head)
	if !ok || err != nil {
		return streamToken{}, nil, invalid
	}
	parts := strings.Split(string(payload), "\x00")
	if len(parts) != 7 || parts[0] != tokenFormat {
		return streamToken{}, nil, invalid
	}
	slot, err := strconv.ParseInt(parts[5], 10, 64)
	if err != nil {
		return streamToken{}, nil, invalid
	}
	t := streamToken{id: parts[1], scope: model.Scope{Tenant: parts[2], Environment: parts[3]}, visibility: parts[4], slot: slot}
	var p *auth.Token
	if !hd.Auth.NoAuth {
		b := hd.Auth.Current()
		if b.Unread() {
			return streamToken{}, nil, hd.Auth.NoTokensYet()
		}
		if p = b.ByID[t.id]; p == nil || p.Check(now) != nil || p.Scope != t.scope || string(p.Record.Kind) != t.visibility {
			return streamToken{}, nil, invalid
		}
	}
	// Re-sign and compare the whole string rather than only the MAC, so that non-canonical encodings are rejected.
	epoch, _ := hd.Environments.Source.At(t.scope)
	for _, epoch := range []string{epoch, epochOf(since)} {
		if hmac.Equal([]byte(t.sign(hd.signingKey(p, t.scope, epoch))), []byte(text)) {
			return t, p, nil
		}
	}
	return streamToken{}, nil, invalid
}

// signingKey returns the key for the stream tokens of p. It is derived from p's digest, so all servers and edges agree on it. With
// authentication disabled it is derived only from the public epoch, which is safe because the stream reveals no more than any request does.
func (hd *Handler) signingKey(p *auth.Token, scope model.Scope, epoch string) []byte {
	secret := []byte(epoch)
	if p != nil {
		secret = append(secret, p.Digest[:]...)
	}
	mac := hmac.New(sha256.New, secret)
	mac.Write([]byte("stream token\x00" + scope.Tenant + "\x00" + scope.Environment))
	return mac.Sum(nil)
}
