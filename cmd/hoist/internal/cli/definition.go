package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/manifest"
	"github.com/hoistflags/hoist/internal/shortform"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// definition holds the options of "flag create" and "flag set" that describe a flag.
type definition struct {
	file                     string // complete definition; the other options override it
	kind, valueType          string // create only
	name, description, owner string
	schema                   string // a file, or inline JSON
	tags, variants           []string
	off, serve, split, value string
	enabled, clientVisible   bool
}

func (d *definition) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVarP(&d.file, "file", "f", "", "complete definition, YAML or JSON; - reads standard input")
	f.StringVar(&d.name, "name", "", "display name")
	f.StringVar(&d.description, "description", "", "description of the flag")
	f.StringVar(&d.owner, "owner", "", "team that owns the flag")
	f.StringArrayVar(&d.tags, "tag", nil, "tag; repeat for more")
	f.StringArrayVar(&d.variants, "variant", nil, "variant as KEY=VALUE; repeat for more. Object values are JSON; KEY alone serves the caller's default")
	f.StringVar(&d.off, "off", "", "variant served while the flag is disabled or killed")
	f.StringVar(&d.serve, "default", "", "variant served when no rule matches")
	f.StringVar(&d.split, "split", "", "percentage split served when no rule matches: on=10%,off=90%")
	f.StringVar(&d.value, "value", "", "value of a config")
	f.StringVar(&d.schema, "schema", "", "JSON Schema that every value must match: a YAML or JSON file, or inline JSON; none removes it")
	f.BoolVar(&d.enabled, "enabled", false, "enable the flag; otherwise a new flag serves its off variant")
	f.BoolVar(&d.clientVisible, "client-visible", false, "make the flag visible to browsers and mobile apps")
}

// apply sets the fields of flag whose options were given, and leaves the others unchanged.
func (d *definition) apply(cmd *cobra.Command, flag *hoistv1.Flag) error {
	given := cmd.Flags().Changed
	for _, text := range []struct {
		option string
		from   string
		to     *string
	}{
		{"name", d.name, &flag.Name}, {"description", d.description, &flag.Description},
		{"owner", d.owner, &flag.Owner}, {"off", d.off, &flag.Off},
	} {
		if given(text.option) {
			*text.to = text.from
		}
	}
	if given("tag") {
		flag.Tags = d.tags
	}
	if given("enabled") {
		flag.Enabled = d.enabled
	}
	if given("client-visible") {
		flag.ClientVisible = d.clientVisible
	}
	if given("value") {
		value, err := parseTypedValue(flag.GetType(), d.value)
		if err != nil {
			return failure.Usage(cmd, "--value: %s", err)
		}
		flag.Value = value
	}
	if given("schema") {
		schema, err := readSchema(cmd, d.schema)
		if err != nil {
			return failure.Usage(cmd, "--schema: %s", err)
		}
		flag.Schema = schema
	}
	if err := d.applyVariants(cmd, flag); err != nil {
		return err
	}
	return d.applyServe(cmd, flag)
}

// readSchema parses a JSON Schema that is given inline or as the path of a file. It returns nil for "none".
func readSchema(cmd *cobra.Command, source string) (*structpb.Value, error) {
	if source == "none" {
		return nil, nil
	}
	data := []byte(source)
	if !strings.HasPrefix(strings.TrimSpace(source), "{") {
		var err error
		if data, err = readInput(cmd, source); err != nil {
			return nil, err
		}
	}
	document, err := manifest.Value(manifest.Text(data))
	if err != nil {
		return nil, err
	}
	asJSON, err := json.Marshal(document)
	if err != nil {
		return nil, err
	}
	schema := &structpb.Value{}
	return schema, protojson.Unmarshal(asJSON, schema)
}

// applyVariants replaces the variants that have the same key and adds the others. It removes none.
func (d *definition) applyVariants(cmd *cobra.Command, flag *hoistv1.Flag) error {
	for _, pair := range d.variants {
		key, text, hasValue := strings.Cut(pair, "=")
		variant := &hoistv1.Variant{Key: key}
		if hasValue {
			value, err := parseTypedValue(flag.GetType(), text)
			if err != nil {
				return failure.Usage(cmd, "--variant %s: %s", pair, err)
			}
			variant.Value = value
		}
		replaced := false
		for i, old := range flag.GetVariants() {
			if old.GetKey() == key {
				flag.Variants[i], replaced = variant, true
			}
		}
		if !replaced {
			flag.Variants = append(flag.Variants, variant)
		}
	}
	return nil
}

// applyServe sets what is served when no rule matches. A new split keeps the old salt, so users keep their variants as far as the new
// weights allow.
func (d *definition) applyServe(cmd *cobra.Command, flag *hoistv1.Flag) error {
	given := cmd.Flags().Changed
	switch {
	case given("default") && given("split"):
		return failure.Usage(cmd, "--default and --split are mutually exclusive")
	case given("default"):
		flag.Default = &hoistv1.Serve{Variant: d.serve}
	case given("split"):
		weights, err := parseWeights(d.split)
		if err != nil {
			return failure.Usage(cmd, "--split: %s", err)
		}
		setWeights(flag, weights)
	}
	return nil
}

// setWeights makes a flag's default a split. It keeps the salt and clears the ranges, so the server reassigns as few users as possible.
func setWeights(flag *hoistv1.Flag, weights []*hoistv1.Weight) {
	split := flag.GetDefault().GetSplit()
	if split == nil {
		split = &hoistv1.Split{}
	}
	split.Weights, split.Ranges = weights, nil
	flag.Default = &hoistv1.Serve{Split: split}
}

// parseWeights parses on=10%,off=90%, or fractions such as on=0.1, into thousandths of a percent: 10% is 10,000.
func parseWeights(text string) ([]*hoistv1.Weight, error) {
	var weights []*hoistv1.Weight
	for part := range strings.SplitSeq(text, ",") {
		variant, share, ok := strings.Cut(strings.TrimSpace(part), "=")
		number, percent := strings.CutSuffix(share, "%")
		value, err := strconv.ParseFloat(number, 64)
		if !ok || err != nil || value < 0 {
			return nil, fmt.Errorf("invalid weight %q: expected VARIANT=PERCENT%%", part)
		}
		units := value * 100_000
		if percent {
			units = value * 1000
		}
		switch {
		case !percent && value > 1:
			return nil, fmt.Errorf("weight %q is more than 100 %%; for a percentage write %s%%", part, part)
		case number == "1" && !percent && !strings.Contains(text, ","): // next to other fractions, 1 is unambiguous
			return nil, fmt.Errorf("weight %q can mean 1 %% or 100 %%; write %s=1%% or %s=100%%", part, variant, variant)
		}
		if math.Abs(units-math.Round(units)) > 1e-6 || units > 100_000 {
			return nil, fmt.Errorf("weight %q is finer than 0.001 %% or more than 100 %%", part)
		}
		weights = append(weights, &hoistv1.Weight{Variant: variant, Weight: int32(math.Round(units))})
	}
	return weights, nil
}

// FlagTypes are the types that the values of a flag may have.
var FlagTypes = []string{"boolean", "string", "number", "object"}

// parseTypedValue parses text as a value of the flag's type.
func parseTypedValue(flagType, text string) (*structpb.Value, error) {
	if !slices.Contains(FlagTypes, flagType) {
		return nil, fmt.Errorf("invalid type %q: expected boolean, string, number or object", flagType)
	}
	if flagType == "string" {
		return structpb.NewStringValue(text), nil
	}
	value := &structpb.Value{}
	if err := protojson.Unmarshal([]byte(text), value); err != nil {
		return nil, fmt.Errorf("invalid value %q: expected type %s", text, flagType)
	}
	ok := false
	switch value.GetKind().(type) {
	case *structpb.Value_BoolValue:
		ok = flagType == "boolean"
	case *structpb.Value_NumberValue:
		ok = flagType == "number"
	case *structpb.Value_StructValue:
		ok = flagType == "object"
	}
	if !ok {
		return nil, fmt.Errorf("invalid value %q: expected type %s", text, flagType)
	}
	return value, nil
}

// readDefinition decodes one object from YAML or JSON. Unknown fields are errors.
func readDefinition(cmd *cobra.Command, path string, into proto.Message) error {
	data, err := readInput(cmd, path)
	if err != nil {
		return err
	}
	document, err := manifest.Value(data)
	if wrong := (*manifest.SyntaxError)(nil); errors.As(err, &wrong) {
		if wrong.Line > 0 {
			path = fmt.Sprintf("%s:%d", path, wrong.Line)
		}
		return failure.New("correct the file", "%s: %s", path, wrong.Message)
	}
	asJSON, err := json.Marshal(document)
	if _, isFlag := into.(*hoistv1.Flag); isFlag && err == nil {
		asJSON, _, err = shortform.Expand(asJSON)
	}
	if err != nil {
		return failure.New("correct the file", "%s: %v", path, err)
	}
	if err := protojson.Unmarshal(asJSON, into); err != nil {
		if problem := decodeError(asJSON, into); problem != nil { // it includes the field and the expected value
			err = problem
		}
		return failure.New("hoist export shows the format", "%s: %v", path, strings.TrimPrefix(err.Error(), "proto: "))
	}
	return nil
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

func readInput(cmd *cobra.Command, path string) ([]byte, error) {
	if path == "-" {
		return io.ReadAll(cmd.InOrStdin())
	}
	data, err := os.ReadFile(path)
	if err != nil {
		return nil, failure.New("another -f", "%v", err)
	}
	return data, nil
}
