package imports

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/BurntSushi/toml"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/internal/format/charset"
	"github.com/hoistflags/hoist/internal/importer"
)

// maxDocument is the maximum size of a source document in bytes.
const maxDocument = 256 << 20

func isURL(source string) bool {
	return strings.HasPrefix(source, "http://") || strings.HasPrefix(source, "https://")
}

// displayName returns a source's name for messages. For a URL it is only the host, because the path and query may contain a key.
func displayName(source string) string {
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
			return nil, failure.New("correct the file", "%s: %v", displayName(j.source), err)
		}
	}
	j.options.Now = time.Now()
	result, err := j.system.Import(data, j.options)
	var format *importer.StructureError
	if malformed := errors.As(err, &format); malformed || err == nil && len(result.Content.Flags) == 0 {
		if other := j.detectOtherSystem(data); other != nil {
			return nil, failure.New("--from "+other.Name, "%s has flags of %s, not of %s", displayName(j.source), other.Name, j.system.Name)
		}
		if malformed {
			return nil, failure.New("import "+j.system.Reads, "%s: %v", displayName(j.source), err)
		}
	}
	if err != nil {
		return nil, failure.New("", "%s: %v", displayName(j.source), err)
	}
	return result, nil
}

// detectOtherSystem returns another system that can import flags from the document, or nil.
func (j *job) detectOtherSystem(data []byte) *importer.System {
	for _, s := range systems {
		if result, err := s.Import(data, importer.Options{Resource: j.options.Resource, Now: j.options.Now}); s != j.system &&
			err == nil && len(result.Content.Flags) > 0 {
			return s
		}
	}
	return nil
}

func fromTOML(data []byte) ([]byte, error) {
	var document map[string]any
	if err := toml.Unmarshal(charset.Decode(data), &document); err != nil {
		return nil, err
	}
	return json.Marshal(document)
}

func (j *job) read(ctx context.Context, stdin io.Reader) ([]byte, error) {
	if isURL(j.source) {
		return j.download(ctx)
	}
	file, err := open(j.source, stdin)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // read only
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
		err = fmt.Errorf("the document is larger than %d MiB", maxDocument>>20)
	}
	if err != nil {
		return nil, failure.New("one file with the flags of one project", "%v", err)
	}
	return data, nil
}
