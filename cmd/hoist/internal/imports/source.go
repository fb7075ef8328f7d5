package imports

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/BurntSushi/toml"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/fsm/manifest"
	"github.com/hoistflags/hoist/fsm/manifest/importer"
)

// maxDocument bounds what is read from the other system at once.
const maxDocument = 256 << 20

func isURL(source string) bool {
	return strings.HasPrefix(source, "http://") || strings.HasPrefix(source, "https://")
}

// shown names a source in messages. Of a URL it is the host alone, because path and query may hold a key.
func shown(source string) string {
	if u, err := url.Parse(source); isURL(source) && err == nil {
		return u.Host
	}
	return source
}

func (j *job) translate(ctx context.Context, stdin io.Reader) (*importer.Result, error) {
	data, err := j.read(ctx, stdin)
	if err != nil {
		return nil, err
	}
	if path, _, _ := strings.Cut(j.source, "?"); strings.HasSuffix(strings.ToLower(path), ".toml") {
		if data, err = fromTOML(data); err != nil {
			return nil, failure.New("correct the file", "%s: %v", shown(j.source), err)
		}
	}
	j.options.Now = time.Now()
	result, err := j.system.Import(data, j.options)
	if err != nil {
		return nil, failure.New("hoist import --help", "%s: %v", shown(j.source), err)
	}
	return result, nil
}

func fromTOML(data []byte) ([]byte, error) {
	var document map[string]any
	if err := toml.Unmarshal(manifest.Text(data), &document); err != nil {
		return nil, err
	}
	return json.Marshal(document)
}

func (j *job) read(ctx context.Context, stdin io.Reader) ([]byte, error) {
	if isURL(j.source) {
		return j.call(ctx, http.MethodGet, j.source, nil)
	}
	file, err := open(j.source, stdin)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // read only: nothing can be lost
	return readAll(file)
}

func open(path string, stdin io.Reader) (io.ReadCloser, error) {
	if path == "-" {
		return io.NopCloser(stdin), nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, failure.New("another file", "%v", err)
	}
	return file, nil
}

func readAll(r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, maxDocument+1))
	if err == nil && len(data) > maxDocument {
		err = fmt.Errorf("the document has more than %d MiB", maxDocument>>20)
	}
	if err != nil {
		return nil, failure.New("one file with the flags of one project", "%v", err)
	}
	return data, nil
}

// call asks the other system. It follows no redirect, which would carry the token elsewhere.
func (j *job) call(ctx context.Context, method, address string, body []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, address, bytes.NewReader(body))
	if err != nil || !isURL(address) {
		return nil, failure.New("an address such as https://flags.example.com", "the address of %s is no URL", j.system.Name)
	}
	request.Header.Set("Content-Type", "application/json")
	if token := input.Variable("HOIST_IMPORT_TOKEN"); token != "" {
		request.Header.Set(j.system.Header, token)
	}
	client := http.Client{Timeout: j.Timeout, CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	response, err := client.Do(request)
	if err != nil {
		return nil, failure.New("check the address", "%s: %v", shown(address), errors.Unwrap(err)) // err itself has the whole URL
	}
	defer response.Body.Close() //nolint:errcheck // read only: nothing can be lost
	switch response.StatusCode {
	case http.StatusOK:
		return readAll(response.Body)
	case http.StatusUnauthorized, http.StatusForbidden:
		return nil, failure.New("set HOIST_IMPORT_TOKEN to a server-side key of "+j.system.Name, "%s answers %s", shown(address), response.Status)
	}
	return nil, failure.New("check the address; redirects are not followed", "%s answers %s", shown(address), response.Status)
}
