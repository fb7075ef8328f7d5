package transport_test

// Replay cases for notification targets.

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/system/secrets"
)

// permissiveTargetConfig accepts every notification target. These servers have no controller, so they send nothing.
type permissiveTargetConfig struct{ keys *secrets.Keyring }

func newPermissiveTargetConfig(t *testing.T) permissiveTargetConfig {
	keys, err := secrets.Parse(strings.Repeat("ab", 32))
	require.NoError(t, err)
	return permissiveTargetConfig{keys}
}

func (c permissiveTargetConfig) SecretsKeys() *secrets.Keyring { return c.keys }

func (permissiveTargetConfig) CheckTarget(*fsm.NotificationSettings, *string, *string) evaluator.Problems {
	return nil
}

func notificationReplayCases() []replayCase {
	const path, service = "/notification-targets", "NotificationService/"
	const body = `{"key":"chat","settings":{"format":"slack"},"url":"https://chat.test/a"}`
	otherURL := strings.Replace(body, "/a", "/b", 1)
	create := restCall("POST", path, body)
	// existing returns the case of an operation that needs the target.
	existing := func(pattern string, e writeRequest, other string) replayCase {
		return replayCase{
			pattern: pattern, write: func(w *nodePair) writeRequest { w.mustSend(create); return e }, otherBody: other,
			rejectedWrite: fixedWrite(e), fixRejection: sendingAll(create),
		}
	}
	return []replayCase{
		{pattern: "POST /api/v1" + path, write: fixedWrite(create), otherBody: otherURL},
		existing("PATCH /api/v1"+path+"/{key}", restCall("PATCH", path+"/chat", `{"url":"https://chat.test/c"}`),
			`{"url":"https://chat.test/d"}`),
		existing("DELETE /api/v1"+path+"/{key}", restCall("DELETE", path+"/chat", ""), ""),
		{pattern: "/hoist.v1." + service + "Create", write: fixedWrite(connectCall(service+"Create", body)), otherBody: otherURL},
		existing("/hoist.v1."+service+"Update", connectCall(service+"Update", body), otherURL),
		existing("/hoist.v1."+service+"Delete", connectCall(service+"Delete", `{"key":"chat"}`), `{"key":"other"}`),
		// A successful test waits for a controller, and a re-encryption has no body that could differ.
		{
			pattern: "POST /api/v1" + path + "/{key}/test", rejectedWrite: fixedWrite(restCall("POST", path+"/chat/test", "")),
			fixRejection: sendingAll(create),
		},
		{
			pattern: "/hoist.v1." + service + "Test", rejectedWrite: fixedWrite(connectCall(service+"Test", `{"key":"chat"}`)),
			fixRejection: sendingAll(create),
		},
		{pattern: "/hoist.v1." + service + "Reencrypt"},
	}
}
