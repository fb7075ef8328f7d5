package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
)

func TestLogin_FailsWithoutSSO(t *testing.T) {
	t.Parallel()
	startDevServer(t)
	mustFail(t, failure.ExitFailed, "oidc_file", "login", "--no-browser")
}

// The token that hoist dev saved for this address is not a session, so logout keeps it.
func TestLogout_RemovesOnlySessions(t *testing.T) {
	t.Parallel()
	addr := startDevServer(t)
	require.NoError(t, remote.SaveSession(hoisttest.Variables(t), addr, "hst_adm_abc"))
	mustRun(t, "logout")
	require.Equal(t, "hst_adm_abc", remote.SavedToken(hoisttest.Variables(t), addr))
}

// A session is sent only to the exact address that it was opened at.
func TestLogin_SavesSessionsPerAddress(t *testing.T) {
	isolateConfig(t)
	require.NoError(t, remote.SaveSession(hoisttest.Variables(t), "https://flags.example.com/a", "one"))
	require.NoError(t, remote.SaveSession(hoisttest.Variables(t), "https://flags.example.com", "two"))
	require.Equal(t, "one", remote.SavedToken(hoisttest.Variables(t), "https://flags.example.com/a/"))
	require.Equal(t, "two", remote.SavedToken(hoisttest.Variables(t), "https://flags.example.com"))
	otherAddresses := []string{
		"flags.example.com", "http://flags.example.com", "https://flags.example.com:7700", "https://flags.example.com/b",
	}
	for _, other := range otherAddresses {
		require.Empty(t, remote.SavedToken(hoisttest.Variables(t), other), other)
	}
	require.NoError(t, remote.ForgetSession(hoisttest.Variables(t), "https://flags.example.com", "another"))
	require.Equal(t, "two", remote.SavedToken(hoisttest.Variables(t), "https://flags.example.com"))
	require.NoError(t, remote.ForgetSession(hoisttest.Variables(t), "https://flags.example.com", "two"))
	require.Empty(t, remote.SavedToken(hoisttest.Variables(t), "https://flags.example.com"))
}

func TestLogin_TakesAddressAsArgument(t *testing.T) {
	t.Parallel()
	addr := startDevServer(t)
	hoisttest.Setenv(t, "HOIST_ADDR", "invalid address")
	mustFail(t, failure.ExitFailed, "oidc_file", "login", addr, "--no-browser")
}
