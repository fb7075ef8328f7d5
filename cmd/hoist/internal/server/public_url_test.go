package server

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPublicURL_IsSharedWithSingleSignOn(t *testing.T) {
	const address, file = "https://example.com/flags",
		"issuer: https://id.example.com\nclient_id: hoist\nroles: [{group: '*', role: viewer}]\n"
	effective := func(setting, line string) (string, error) {
		s := settings{PublicURL: setting, OIDCFile: filepath.Join(t.TempDir(), "oidc.yaml")}
		require.NoError(t, os.WriteFile(s.OIDCFile, []byte(file+line), 0o600))
		issuer, err := s.signOn()
		return (&Config{PublicURL: setting, SignOn: issuer}).publicURL(), err
	}
	for _, c := range [][2]string{{address + "/", ""}, {"", "url: " + address}, {address, "url: " + address + "/"}} {
		got, err := effective(c[0], c[1])
		require.NoError(t, err)
		require.Equal(t, address, got)
	}
	_, err := effective(address, "url: https://other.example.com")
	require.ErrorContains(t, err, "differs from the setting public_url")
	require.Equal(t, address, (&Config{PublicURL: address + "/"}).publicURL())
	for _, invalid := range []string{"example.com", "ftp://example.com", "https://a:b@example.com", "https://example.com/?a"} {
		require.ErrorContains(t, checkPublicURL(invalid), "invalid public_url", invalid)
	}
}
