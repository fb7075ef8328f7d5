package transport_test

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// rawResponse is a response that was read from the connection up to its last byte.
type rawResponse struct {
	header http.Header
	body   string
	err    error
}

// openRawFollowStream sends a Follow request and parses the response strictly, in the background. The channel also reports whether the
// server asked to close the connection.
func openRawFollowStream(
	t *testing.T, web *http.Client, version, token string, r *hoistv1.FollowRequest,
) (result chan rawResponse, closes bool) {
	conn, err := web.Transport.(*http.Transport).DialContext(t.Context(), "", "")
	require.NoError(t, err)
	message, err := proto.Marshal(r)
	require.NoError(t, err)
	_, err = fmt.Fprintf(conn,
		"POST %s %s\r\nHost: node\r\nAuthorization: Bearer %s\r\nContent-Type: application/connect+proto\r\nContent-Length: %d\r\n\r\n%s",
		followPath, version, token, len(message)+5, withEnvelope(string(message)))
	require.NoError(t, err)
	reader := bufio.NewReader(conn)
	response, err := http.ReadResponse(reader, nil)
	require.NoError(t, err)
	result = make(chan rawResponse, 1)
	go func() {
		defer conn.Close()
		body, err := io.ReadAll(response.Body)
		if err == nil && response.Close {
			if rest, _ := io.ReadAll(reader); len(rest) > 0 {
				err = fmt.Errorf("bytes after the response: %q", rest)
			}
		}
		response.Header.Del("Connection")
		response.Header.Del("Content-Length")
		result <- rawResponse{response.Header, string(body), err}
	}()
	synctest.Wait()
	return result, response.Close
}

// Two servers stream the same state, one of them through the Connect handler. The headers and bodies must be equal.
func TestFastFollow_MatchesConnectHandler(t *testing.T) {
	for _, c := range []struct {
		name, version string
		request       *hoistv1.FollowRequest
		revoke        bool
		closes        bool
		end           string
	}{
		{"from a snapshot to shutdown", "HTTP/1.1", &hoistv1.FollowRequest{}, false, true, "shutting down"},
		{"from a position to revocation", "HTTP/1.1", &hoistv1.FollowRequest{Epoch: apitest.Epoch, Revision: 42},
			true, true, "unauthenticated"},
		{"HTTP/1.0", "HTTP/1.0", &hoistv1.FollowRequest{}, false, true, "shutting down"},
		{"a poll keeps its connection", "HTTP/1.1", &hoistv1.FollowRequest{Poll: true}, false, false, "poll is complete"},
		{"an error keeps its connection", "HTTP/1.1", &hoistv1.FollowRequest{Environment: "staging"}, false, false, "permission_denied"},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := apitest.NewGoldenNode(t)
				token := n.CreateToken(t, "srv", apitest.ServerGrant())
				general, _, stopGeneral := apitest.StartInMemoryServer(t, n, apitest.WithAuth,
					func(c *transport.Config) { c.NoFastPath = true })
				fast, _, stopFast := apitest.StartInMemoryServer(t, n, apitest.WithAuth)
				if c.revoke { // a stream of another feed starts the checks of tokens, so that they do not coincide with the marks
					for _, web := range []*http.Client{general, fast} {
						other, _ := openRawFollowStream(t, web, c.version, token, &hoistv1.FollowRequest{Form: 2})
						defer func() { <-other }()
					}
					time.Sleep(330 * time.Millisecond)
				}
				want, _ := openRawFollowStream(t, general, c.version, token, c.request)
				got, closes := openRawFollowStream(t, fast, c.version, token, c.request)
				require.Equal(t, c.closes, closes)
				for _, size := range []int{1, 3800, 3900, 4000, 4100, 60_000} { // around the size of the write buffer
					for _, key := range []string{"a", "b"} {
						n.PutFlagJSON(t, `{"key":"`+key+`","type":"string","enabled":true,"variants":[{"key":"a","value":"`+
							strings.Repeat("a", size)+`"}],"default":{"variant":"a"}}`)
						synctest.Wait()
					}
					time.Sleep(710 * time.Millisecond) // no write coincides with a mark
				}
				if c.revoke {
					n.RevokeToken(t, "srv")
					time.Sleep(time.Second)
				}
				stopGeneral()
				stopFast()
				response := <-got
				require.NoError(t, response.err)
				require.Contains(t, response.body, c.end)
				expected := <-want
				expected.header.Del("Connect-Accept-Encoding") // the fast path has never advertised compression
				require.Equal(t, expected, response)
			})
		})
	}
}

func TestFastFollow_IdleSubscribersNeedNoGoroutines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := apitest.NewGoldenNode(t)
		web, _, stop := apitest.StartInMemoryServer(t, n)
		var results []chan rawResponse
		for range 200 {
			result, _ := openRawFollowStream(t, web, "HTTP/1.1", "", &hoistv1.FollowRequest{})
			results = append(results, result)
		}
		n.PutFlagJSON(t, apitest.BoolFlagServing("the-last-change", "on"))
		synctest.Wait()
		stacks := make([]byte, 16<<20)
		require.Less(t, strings.Count(string(stacks[:runtime.Stack(stacks, true)]), "transport.(*fastSubscriber)"), 100)
		stop()
		for _, result := range results {
			require.Contains(t, (<-result).body, "the-last-change")
		}
	})
}
