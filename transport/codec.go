package transport

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"connectrpc.com/connect"
	"github.com/go-json-experiment/json/jsontext"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/admission/freetext"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/jsonlimit"
	"github.com/hoistflags/hoist/transport/internal/surrogate"
	"github.com/hoistflags/hoist/transport/limit"
)

// codecsFor returns the codecs of a procedure. All of them count values before they decode.
//
// Most reject unknown fields, because ignoring a misspelled field changes the meaning of a request and usually widens its effect.
// Evaluations and server streams stay lenient, so that newer SDKs work with older servers. So do protobuf reads, where an unknown field
// comes from a newer schema and cannot be a typo.
func codecsFor(spec connect.Spec) []connect.HandlerOption {
	service, _, _ := strings.Cut(strings.TrimPrefix(spec.Procedure, "/"), "/")
	evaluates := service == hoistv1connect.EvaluationServiceName && spec.Procedure != hoistv1connect.EvaluationServicePreviewProcedure
	strict := spec.StreamType != connect.StreamTypeServer && !evaluates && service != hoistv1connect.SyncServiceName
	upload := service == hoistv1connect.SegmentServiceName || service == hoistv1connect.ManifestServiceName
	return []connect.HandlerOption{
		connect.WithCodec(jsonCodec{"json", strict, upload}),
		connect.WithCodec(jsonCodec{"json; charset=utf-8", strict, upload}),
		connect.WithCodec(protoCodec{strict: strict && !fsm.Reads(auth.Procedures[spec.Procedure].Verb)}),
	}
}

// protoCodec is the binary protobuf codec. If strict is set, it rejects unknown fields.
type protoCodec struct{ strict bool }

// Name implements connect.Codec.
func (protoCodec) Name() string { return "proto" }

// Marshal implements connect.Codec.
func (c protoCodec) Marshal(message any) ([]byte, error) { return c.MarshalAppend(nil, message) }

// MarshalAppend lets Connect reuse its buffers.
func (protoCodec) MarshalAppend(to []byte, message any) ([]byte, error) {
	m, err := protoMessage(message)
	if err != nil {
		return nil, err
	}
	return proto.MarshalOptions{}.MarshalAppend(to, m)
}

// Unmarshal implements connect.Codec.
func (c protoCodec) Unmarshal(data []byte, message any) error {
	m, err := protoMessage(message)
	switch {
	case err != nil:
		return err
	case len(data) > fewValuesSize && limit.CountValues(data, m.ProtoReflect().Descriptor()) > limit.MaxValues:
		return limit.ErrTooManyValues
	case c.strict:
		return unmarshalStrict(data, m)
	}
	return proto.Unmarshal(data, m)
}

// unmarshalStrict decodes a message and rejects fields that this server does not know.
func unmarshalStrict(data []byte, m proto.Message) error {
	if err := proto.Unmarshal(data, m); err != nil {
		return err
	}
	if path, unknown := findUnknownProtoField(m.ProtoReflect()); unknown {
		return fmt.Errorf("%s: unknown field; the client is newer than this server: upgrade the server, or omit the field", path)
	}
	return nil
}

// findUnknownProtoField returns the path of the first field that is not in the schema. Protobuf stores unknown fields in the message that
// contains them, so the search is recursive.
func findUnknownProtoField(m protoreflect.Message) (path string, found bool) {
	if raw := m.GetUnknown(); len(raw) > 0 {
		number, _, _ := protowire.ConsumeTag(raw)
		return "/" + strconv.Itoa(int(number)), true
	}
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		below := ""
		switch {
		case field.IsMap():
			if field.MapValue().Message() != nil {
				value.Map().Range(func(key protoreflect.MapKey, v protoreflect.Value) bool {
					if below, found = findUnknownProtoField(v.Message()); found {
						below = "/" + key.String() + below
					}
					return !found
				})
			}
		case field.Message() == nil:
		case field.IsList():
			for i, list := 0, value.List(); i < list.Len() && !found; i++ {
				if below, found = findUnknownProtoField(list.Get(i).Message()); found {
					below = "/" + strconv.Itoa(i) + below
				}
			}
		default:
			below, found = findUnknownProtoField(value.Message())
		}
		if found {
			path = "/" + field.JSONName() + below
		}
		return !found
	})
	return path, found
}

// jsonCodec is the protobuf JSON codec. It is registered under both of Connect's names for JSON.
type jsonCodec struct {
	name   string
	strict bool // reject unknown fields
	upload bool // the service accepts large requests, and reserves memory while they arrive
}

// Name implements connect.Codec.
func (c jsonCodec) Name() string { return c.name }

// Marshal implements connect.Codec.
func (c jsonCodec) Marshal(message any) ([]byte, error) { return c.MarshalAppend(nil, message) }

// MarshalAppend lets Connect reuse its buffers.
func (jsonCodec) MarshalAppend(to []byte, message any) ([]byte, error) {
	m, err := protoMessage(message)
	if err != nil {
		return nil, err
	}
	return protojson.MarshalOptions{}.MarshalAppend(to, m)
}

// Unmarshal implements connect.Codec.
func (c jsonCodec) Unmarshal(data []byte, message any) error {
	m, err := protoMessage(message)
	if err != nil {
		return err
	}
	if len(data) == 0 {
		return errors.New("the body is empty; send a JSON object, at least {}")
	}
	if !c.upload {
		if err := jsonlimit.Check(data); err != nil {
			return err
		}
	} else if limit.CountJSONValues(data) > limit.MaxValues {
		return limit.ErrTooManyValues
	}
	if !c.strict {
		return unmarshalLenientJSON(data, m)
	}
	if _, ok := m.(*hoistv1.RecordEventsRequest); ok { // it holds the strings of end users
		data = surrogate.Repair(data)
	}
	err = protojson.Unmarshal(data, m)
	if err == nil {
		return nil
	}
	if repaired, changed := freetext.RepairJSON(data); changed {
		if err = protojson.Unmarshal(repaired, m); err == nil {
			return nil
		}
	}
	if path, unknown := findUnknownJSONField(data, m.ProtoReflect().Descriptor()); unknown {
		return fmt.Errorf("%s: unknown field; remove it or correct its spelling (names are case-sensitive)", path)
	}
	return err
}

var targetingKeyField = regexp.MustCompile(`(?i)"targeting_?key"\s*:`)

// unmarshalLenientJSON decodes a message and ignores unknown fields. The exception is a targetingKey without a context: the caller
// would get the result of an anonymous user, and take it for the result of that key.
func unmarshalLenientJSON(data []byte, m proto.Message) error {
	err := protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal(data, m)
	request, evaluates := m.(interface{ GetContext() *structpb.Struct })
	if !evaluates || err == nil && request.GetContext() != nil {
		return err
	}
	const example = `"context": {"targetingKey": "user-1"}`
	var fields struct{ Context jsontext.Value }
	switch {
	case json.Unmarshal(data, &fields) != nil:
	case fields.Context == nil && targetingKeyField.Match(data):
		return errors.New("/context: is missing; attributes belong in the context, as in " + example)
	case err != nil && fields.Context != nil && fields.Context.Kind() != '{':
		return errors.New("/context: expected an object, as in " + example)
	}
	return err
}

// findUnknownJSONField returns the JSON pointer of the first field that the message does not have. protojson reports only a line and
// column.
func findUnknownJSONField(data []byte, of protoreflect.MessageDescriptor) (jsontext.Pointer, bool) {
	d := jsontext.NewDecoder(bytes.NewReader(data), jsontext.AllowDuplicateNames(true))
	found, err := scanForUnknownField(d, of)
	return d.StackPointer(), found && err == nil
}

// scanForUnknownField consumes one value, or stops just after the name of an unknown field. It walks the JSON and the schema together and
// does not validate values, which protojson has done already.
func scanForUnknownField(d *jsontext.Decoder, of protoreflect.MessageDescriptor) (found bool, err error) {
	if of == nil || of.ParentFile().Package() == "google.protobuf" || d.PeekKind() != '{' && d.PeekKind() != '[' {
		return false, d.SkipValue() // well-known types have their own JSON encoding
	}
	list := d.PeekKind() == '['
	if _, err := d.ReadToken(); err != nil {
		return false, err
	}
	for d.PeekKind() != '}' && d.PeekKind() != ']' {
		below := of
		if !list {
			name, err := d.ReadToken()
			if err != nil {
				return false, err
			}
			field := of.Fields().ByJSONName(name.String())
			if field == nil {
				field = of.Fields().ByTextName(name.String())
			}
			if field == nil && !of.IsMapEntry() {
				return true, nil
			}
			below = fieldMessage(of, field)
		}
		if found, err := scanForUnknownField(d, below); found || err != nil {
			return found, err
		}
	}
	_, err = d.ReadToken()
	return false, err
}

// fieldMessage returns the message type of a field, or nil for a scalar. If of is a map entry, it returns the type of the map's values.
func fieldMessage(of protoreflect.MessageDescriptor, field protoreflect.FieldDescriptor) protoreflect.MessageDescriptor {
	if of.IsMapEntry() {
		return of.Fields().ByName("value").Message()
	}
	return field.Message()
}

func protoMessage(message any) (proto.Message, error) {
	m, ok := message.(proto.Message)
	if !ok {
		return nil, fmt.Errorf("%T is not a protobuf message", message)
	}
	return m, nil
}

// fewValuesSize is a size of an encoded message that cannot exceed limit.MaxValues, because no byte counts as more than 31 values.
const fewValuesSize = limit.MaxValues / 64
