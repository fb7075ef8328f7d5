package cli

import (
	"net"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

func TestUI_PrintsSignInURL(t *testing.T) {
	t.Parallel()
	url := startDevServer(t)
	require.Regexp(t, "^"+url+"/ui/#code=\\w+\n$", mustRun(t, "ui", "--print"))
	mustFail(t, failure.ExitDenied, "token", "ui", "--print", "--token", "hst_adm_wrong")
}

func TestUI_TimesOutOnUnresponsiveServer(t *testing.T) {
	isolateConfig(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0") // accepts connections but never responds
	require.NoError(t, err)
	defer func() { require.NoError(t, silent.Close()) }()
	mustFail(t, failure.ExitUnavailable, silent.Addr().String(), "ui", "--print", "--addr", silent.Addr().String(), "--timeout", "50ms")
}

// A proxy removes its path prefix, so only a relative redirect stays below it.
func TestUI_RedirectKeepsPathPrefix(t *testing.T) {
	client := &http.Client{CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	response, err := client.Get(startDevServer(t) + "/ui?env=dev")
	require.NoError(t, err)
	defer response.Body.Close()
	require.Equal(t, "ui/?env=dev", response.Header.Get("Location"))
}
