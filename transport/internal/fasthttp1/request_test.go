package fasthttp1

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var testConfig = &Config{
	Prefixes: []string{"/flags", "/rpc/"}, Takes: func(r *http.Request) bool { return r.Header.Get("X-Strange") == "" },
}

func newEmptyRequest() *request { return &request{http: &http.Request{Header: http.Header{}}} }

const eligibleRequest = "POST /flags/a HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{}"

func TestParse_ClassifiesRequests(t *testing.T) {
	for name, c := range map[string]struct {
		data string
		want parseResult
	}{
		"the plainest request": {eligibleRequest, eligible},
		"lower case, tabs and repetitions": {
			"POST /flags HTTP/1.1\r\nhost:x:1\r\nx-a:\t1 \r\nX-A: 2\r\ncontent-length: 0\r\nconnection: Keep-Alive\r\n\r\n", eligible,
		},
		"a query":                          {"POST /flags?a=%22b HTTP/1.1\r\nHost: x\r\nContent-Length: 0\r\n\r\n", eligible},
		"two requests at once":             {eligibleRequest + eligibleRequest, eligible},
		"another prefix":                   {strings.Replace(eligibleRequest, "/flags", "/rpc/x", 1), eligible},
		"half of another prefix":           {"POST /rp", needMore},
		"what the config leaves to others": {strings.Replace(eligibleRequest, "Host", "x-strange: 1\r\nHost", 1), ineligible},
		"nothing yet":                      {"", needMore},
		"half a method":                    {"PO", needMore},
		"half a header":                    {eligibleRequest[:30], needMore},
		"half a body":                      {eligibleRequest[:len(eligibleRequest)-1], needMore},
		"another method":                   {"GET /flags HTTP/1.1\r\nHost: x\r\n\r\n", ineligible},
		"another path":                     {"POST /other HTTP/1.1\r\n", ineligible},
		"HTTP/2":                           {"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n", ineligible},
		"HTTP/1.0":                         {strings.Replace(eligibleRequest, "1.1", "1.0", 1), ineligible},
		"an escaped key":                   {strings.Replace(eligibleRequest, "/a", "/%61", 1), ineligible},
		"no host":                          {strings.Replace(eligibleRequest, "Host: x\r\n", "", 1), ineligible},
		"two hosts":                        {strings.Replace(eligibleRequest, "Host: x\r\n", "Host: x\r\nHost: x\r\n", 1), ineligible},
		"no length":                        {strings.Replace(eligibleRequest, "Content-Length: 2\r\n", "", 1), ineligible},
		"two lengths": {
			strings.Replace(eligibleRequest, "Content-Length: 2\r\n", "Content-Length: 2\r\nContent-Length: 2\r\n", 1), ineligible,
		},
		"a length with a sign":            {strings.Replace(eligibleRequest, "Length: 2", "Length: +2", 1), ineligible},
		"a long body":                     {strings.Replace(eligibleRequest, "Length: 2", "Length: 16385", 1), ineligible},
		"chunks":                          {strings.Replace(eligibleRequest, "Host", "Transfer-Encoding: chunked\r\nHost", 1), ineligible},
		"a client that wants to be asked": {strings.Replace(eligibleRequest, "Host", "Expect: 100-continue\r\nHost", 1), ineligible},
		"a client that will leave":        {strings.Replace(eligibleRequest, "Host", "Connection: close\r\nHost", 1), ineligible},
		"a name with a space":             {strings.Replace(eligibleRequest, "Host", "A : 1\r\nHost", 1), ineligible},
		"a folded line":                   {strings.Replace(eligibleRequest, "Host", "A: 1\r\n 2\r\nHost", 1), ineligible},
		"a bare line feed":                {strings.Replace(eligibleRequest, "Host", "A: 1\nHost", 1), ineligible},
		"a zero byte":                     {strings.Replace(eligibleRequest, "Host", "A: \x00\r\nHost", 1), ineligible},
		"an endless header":               {"POST /flags HTTP/1.1\r\nA: " + strings.Repeat("a", maxHead), ineligible},
		"too many lines": {
			strings.Replace(eligibleRequest, "Host", strings.Repeat("A: 1\r\n", maxHeaders)+"Host", 1), ineligible,
		},
	} {
		t.Run(name, func(t *testing.T) {
			v, _ := newEmptyRequest().parse([]byte(c.data), testConfig)
			require.Equal(t, c.want, v)
		})
	}
}

// FuzzRequest compares every request that the fast path accepts with what net/http parses from the same bytes.
func FuzzRequest(f *testing.F) {
	f.Add([]byte(eligibleRequest))
	f.Add([]byte("POST /flags/a/b?c=d HTTP/1.1\r\nhost: [::1]:80\r\nX-API-Key: k\r\nx-api-key: l\r\nContent-Length: 3\r\n\r\n123POST"))
	r := newEmptyRequest()
	f.Fuzz(func(t *testing.T, data []byte) {
		v, size := r.parse(data, testConfig)
		if v != eligible {
			return
		}
		in := bufio.NewReader(bytes.NewReader(data))
		want, err := http.ReadRequest(in)
		require.NoError(t, err)
		wantBody, err := io.ReadAll(want.Body)
		require.NoError(t, err)
		body, err := io.ReadAll(r.http.Body)
		require.NoError(t, err)
		require.Equal(t, string(wantBody), string(body))
		require.Equal(t, len(data)-size, in.Buffered(), "the next request begins at the same byte")
		require.Equal(t, want.Header, r.http.Header)
		require.Equal(t, want.URL, r.http.URL)
		require.Equal(t, []any{want.Host, want.RequestURI, want.ContentLength, false},
			[]any{r.http.Host, r.http.RequestURI, r.http.ContentLength, want.Close})
	})
}
