package serveraddr_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/format/serveraddr"
)

func TestCheckScheme_AssumesHTTPOnlyForLoopback(t *testing.T) {
	for _, address := range []string{"127.0.0.2:7700", "localhost", "[::1]:7700/hoist", "http://flags:7700", "https://10.0.0.1"} {
		require.NoError(t, serveraddr.CheckScheme(address))
	}
	for _, address := range []string{"flags:7700", "10.0.0.1:7700", "[2001:db8::1]:7700", "localhost.example", "127.0.0.1.example"} {
		require.ErrorContains(t, serveraddr.CheckScheme(address), "write https://"+address+", or http://"+address+" ")
	}
}
