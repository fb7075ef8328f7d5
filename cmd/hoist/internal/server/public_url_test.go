package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

func TestPublicURL_IsSharedWithSingleSignOn(t *testing.T) {
	const address, file = "https://example.com/flags",
		"issuer: https://id.example.com\nclient_id: hoist\nroles: [{group: staff, role: viewer}]\n"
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

func TestPublicURL_WarnsIfItsPathDiffersFromThePrefix(t *testing.T) {
	isolateConfig(t)
	for options, remedy := range map[string]string{
		"--public-url=https://example.com/flags":                         `set public_prefix to "/flags"`,
		"--public-url=https://example.com/ --public-prefix=/flags":       `set public_prefix to ""`,
		"--public-url=https://example.com/flags/ --public-prefix=/flags": "",
		"--public-url=https://example.com":                               "",
		"--public-prefix=/flags":                                         "",
	} {
		got := hoisttest.MustRunWithStderr(t, remedy, strings.Fields("config check "+options)...)
		require.Equal(t, remedy == "", got.Stderr == "", got.Stderr)
	}
	_, log := hoisttest.StartServer(t, "--public-url", "https://example.com/flags")
	require.Contains(t, log.String(), "set public_prefix to")
}
