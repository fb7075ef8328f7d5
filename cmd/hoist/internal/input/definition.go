package input

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/format/shortform"
	"github.com/hoistflags/hoist/internal/manifest"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// ReadFile returns the content of a file option. The path "-" means standard input.
func ReadFile(cmd *cobra.Command, path string) ([]byte, error) {
	return readLimited(cmd, path, manifest.MaxFile, "a smaller file")
}

// maxContextFile leaves room for the indentation and the comments of the largest context.
const maxContextFile = 1 << 20

// readLimited is ReadFile for a file of at most limit bytes. remedy is the next step for a larger one.
func readLimited(cmd *cobra.Command, path string, limit int64, remedy string) ([]byte, error) {
	in := cmd.InOrStdin()
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return nil, failure.New("another -f", "%v", err)
		}
		defer file.Close() //nolint:errcheck // read only
		in = file
	}
	data, err := io.ReadAll(io.LimitReader(in, limit+1))
	if err != nil {
		return nil, failure.New("another -f", "%v", err)
	}
	if int64(len(data)) > limit {
		return nil, failure.New(remedy, "%s has more than %d MiB", path, limit>>20)
	}
	return data, nil
}

// ReadDefinition decodes one object from YAML or JSON. Unknown fields are errors.
// It returns the top-level fields that the file has.
func ReadDefinition(cmd *cobra.Command, path string, into proto.Message) (named map[string]bool, err error) {
	var data []byte
	if _, isContext := into.(*structpb.Struct); isContext {
		data, err = readLimited(cmd, path, maxContextFile, "a smaller file; a context can have 64 KiB")
	} else {
		data, err = ReadFile(cmd, path)
	}
	if err != nil {
		return nil, err
	}
	document, err := manifest.Value(data)
	if wrong := (*manifest.SyntaxError)(nil); errors.As(err, &wrong) {
		if wrong.Line > 0 {
			path = fmt.Sprintf("%s:%d", path, wrong.Line)
		}
		return nil, failure.New("correct the file", "%s: %s", path, wrong.Message)
	}
	asJSON, err := json.Marshal(document)
	if _, isFlag := into.(*hoistv1.Flag); isFlag && err == nil {
		asJSON, _, err = shortform.Expand(asJSON)
	}
	if err != nil {
		return nil, failure.New("correct the file", "%s: %v", path, err)
	}
	if err := protojson.Unmarshal(asJSON, into); err != nil {
		if problem := decodeError(asJSON, into); problem != nil { // it includes the field and the expected value
			err = problem
		}
		return nil, failure.New("hoist export shows the format", "%s: %v", path, strings.TrimPrefix(err.Error(), "proto: "))
	}
	fields, _ := document.(map[string]any)
	named = map[string]bool{}
	for field := range fields {
		named[field] = true
	}
	return named, nil
}

// decodeError returns the error of the flag or segment decoder for a definition, or nil. Unlike those of protojson, these errors name the
// field.
func decodeError(definition []byte, as proto.Message) (err error) {
	switch as.(type) {
	case *hoistv1.Flag:
		_, err = evaluator.DecodeFlag(definition)
	case *hoistv1.Segment:
		_, err = evaluator.DecodeSegment(definition)
	}
	return err
}
