package server

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
)

// cliBridge runs the real CLI against a server in virtual time. A goroutine that reads a socket would stop the clock of a synctest bubble,
// so the CLI and its listener run outside the bubble, and the goroutine that waits for a command serves its requests.
type cliBridge struct {
	url      string
	commands chan []string
	results  chan hoisttest.Result
	requests chan bridgedRequest
}

type bridgedRequest struct {
	*http.Request
	body     []byte
	response chan *httptest.ResponseRecorder
}

// startCLIBridge must be called outside the bubble.
func startCLIBridge(t *testing.T) *cliBridge {
	isolateConfig(t)
	b := &cliBridge{commands: make(chan []string), results: make(chan hoisttest.Result), requests: make(chan bridgedRequest)}
	web := httptest.NewServer(b)
	b.url = web.URL
	go func() {
		for args := range b.commands {
			b.results <- runHoist(t, args...)
			web.CloseClientConnections() // each command has its own pool
		}
	}()
	t.Cleanup(func() {
		close(b.commands)
		web.Close()
	})
	return b
}

func (b *cliBridge) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	request := bridgedRequest{r, body, make(chan *httptest.ResponseRecorder, 1)}
	select {
	case b.requests <- request:
	case <-r.Context().Done():
		return
	}
	response := <-request.response
	maps.Copy(w.Header(), response.Header())
	w.WriteHeader(response.Code)
	w.Write(response.Body.Bytes())
}

// runCommand runs a command line from inside the bubble. Virtual time advances only while the handler blocks.
func (b *cliBridge) runCommand(handler http.HandlerFunc, args ...string) hoisttest.Result {
	b.commands <- append(args, "--addr", b.url, "--timeout", "10m")
	for {
		select {
		case result := <-b.results:
			return result
		case r := <-b.requests:
			inner := httptest.NewRequest(r.Method, r.URL.String(), bytes.NewReader(r.body))
			inner.Header = r.Header
			response := httptest.NewRecorder()
			handler(response, inner)
			r.response <- response
		}
	}
}
