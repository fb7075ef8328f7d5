package flagcmd

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/format/charset"
	"github.com/hoistflags/hoist/internal/manifest"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

// definitionOptions holds the options of "flag create" and "flag set" that describe a flag.
type definitionOptions struct {
	file                     string // complete definition; the other options override it
	kind, valueType          string // create only
	name, description, owner string
	schema                   string // a file, or inline JSON
	tags, variants           []string
	addedTags, removedTags   []string // set only
	prerequisites            []string
	by                       string
	off, serve, split, value string
	enabled, clientVisible   bool
}

const byUsage = "attribute by which the split assigns users, such as company"

func (d *definitionOptions) addFlags(c *cobra.Command) {
	f := c.Flags()
	f.StringVarP(&d.file, "file", "f", "", "complete definition, YAML or JSON; - reads standard input")
	f.StringVar(&d.name, "name", "", "display name")
	f.StringVar(&d.description, "description", "", "description of the flag")
	f.StringVar(&d.owner, "owner", "", "team that owns the flag")
	f.StringArrayVar(&d.tags, "tag", nil, "tag; repeat it for all tags of the flag")
	f.StringArrayVar(&d.variants, "variant", nil,
		"variant as KEY=VALUE; repeat for more. Object values are JSON; KEY alone serves the caller's default")
	f.StringVar(&d.off, "off", "", "variant served while the flag is disabled or killed")
	f.StringVar(&d.serve, "default", "", "variant served when no rule matches")
	f.StringVar(&d.split, "split", "", "percentage split served when no rule matches: on=10%, or a=20%,b=30%,c=50%")
	f.StringVar(&d.by, "by", "", byUsage)
	f.StringArrayVar(&d.prerequisites, "prerequisite", nil, "add a flag that must serve on, or FLAG=VARIANT; repeat for more")
	f.StringVar(&d.value, "value", "", "value of a config")
	f.StringVar(&d.schema, "schema", "", "JSON Schema that every value must match: a YAML or JSON file, or inline JSON; none removes it")
	f.BoolVar(&d.enabled, "enabled", false, "enable the flag; otherwise a new flag serves its off variant")
	f.BoolVar(&d.clientVisible, "client-visible", false, "make the flag visible to browsers and mobile apps")
}

// apply sets the fields of flag whose options were given, and leaves the others unchanged.
func (d *definitionOptions) apply(cmd *cobra.Command, flag *hoistv1.Flag) error {
	isSet := cmd.Flags().Changed
	for _, text := range []struct {
		option string
		from   string
		to     *string
	}{
		{"name", d.name, &flag.Name}, {"description", d.description, &flag.Description},
		{"owner", d.owner, &flag.Owner}, {"off", d.off, &flag.Off},
	} {
		if isSet(text.option) {
			*text.to = text.from
		}
	}
	if err := d.editTags(cmd, flag); err != nil {
		return err
	}
	d.addPrerequisites(flag)
	if isSet("enabled") {
		flag.Enabled = d.enabled
	}
	if isSet("client-visible") {
		flag.ClientVisible = d.clientVisible
	}
	if isSet("value") {
		value, err := input.ParseTypedValue(flag.GetType(), d.value)
		if err != nil && cmd.Name() == "create" && d.file == "" && !isSet("type") {
			return &failure.Error{Code: failure.ExitUsage, Message: output.Sprintf("--value: %s", err),
				Try: "the same command with --type number, string or json"}
		}
		if err != nil {
			return failure.Usage(cmd, "--value: %s", err)
		}
		flag.Value = value
	}
	if isSet("schema") {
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

// checkTagsAreKept rejects a --tag that would remove a tag which --remove-tag does not name.
func (d *definitionOptions) checkTagsAreKept(cmd *cobra.Command, flag *hoistv1.Flag) error {
	named := slices.Concat(d.tags, d.addedTags, d.removedTags)
	lost := slices.DeleteFunc(slices.Clone(flag.GetTags()), func(tag string) bool { return slices.Contains(named, tag) })
	if !cmd.Flags().Changed("tag") || len(lost) == 0 {
		return nil
	}
	return &failure.Error{
		Code: failure.ExitConflict,
		Message: output.Sprintf(
			"--tag would remove %s from flag %s; nothing was written",
			output.Enumerate(lost, maxListed),
			flag.GetKey(),
		),
		Try: "--add-tag to keep the other tags, and --remove-tag for each that should go",
	}
}

// editTags applies --tag, --add-tag and --remove-tag.
func (d *definitionOptions) editTags(cmd *cobra.Command, flag *hoistv1.Flag) error {
	for _, tag := range d.removedTags {
		i := slices.Index(flag.Tags, tag)
		if i < 0 {
			return failure.New("hoist flag get "+flag.GetKey(), "--remove-tag: flag %s has no tag %q", flag.GetKey(), tag)
		}
		flag.Tags = slices.Delete(flag.Tags, i, i+1)
	}
	if cmd.Flags().Changed("tag") {
		flag.Tags = d.tags
	}
	for _, tag := range d.addedTags {
		if !slices.Contains(flag.Tags, tag) {
			flag.Tags = append(flag.Tags, tag)
		}
	}
	return nil
}

// addPrerequisites replaces the prerequisites on the same flags, and adds the others.
func (d *definitionOptions) addPrerequisites(flag *hoistv1.Flag) {
	for _, pair := range d.prerequisites {
		key, variants, hasVariants := strings.Cut(pair, "=")
		if !hasVariants {
			variants = "on"
		}
		flag.Prerequisites = slices.DeleteFunc(flag.Prerequisites, func(p *hoistv1.Prerequisite) bool { return p.GetFlag() == key })
		flag.Prerequisites = append(flag.Prerequisites, &hoistv1.Prerequisite{Flag: key, Variants: input.SplitList(variants)})
	}
}

// readSchema parses a JSON Schema that is given inline or as the path of a file. It returns nil for "none".
func readSchema(cmd *cobra.Command, source string) (*structpb.Value, error) {
	if source == "none" {
		return nil, nil
	}
	data := []byte(source)
	if !strings.HasPrefix(strings.TrimSpace(source), "{") {
		var err error
		if data, err = input.ReadFile(cmd, source); err != nil {
			return nil, err
		}
	}
	document, err := manifest.Value(charset.Decode(data))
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
func (d *definitionOptions) applyVariants(cmd *cobra.Command, flag *hoistv1.Flag) error {
	for _, pair := range d.variants {
		key, text, hasValue := strings.Cut(pair, "=")
		variant := &hoistv1.Variant{Key: key}
		if hasValue {
			value, err := input.ParseTypedValue(flag.GetType(), text)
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
func (d *definitionOptions) applyServe(cmd *cobra.Command, flag *hoistv1.Flag) error {
	isSet := cmd.Flags().Changed
	switch {
	case isSet("default") && isSet("split"):
		return failure.Usage(cmd, "--default and --split are mutually exclusive")
	case isSet("default"):
		d.serve = resolveBooleanVariant(flag, d.serve)
		flag.Default = &hoistv1.Serve{Variant: d.serve}
	case isSet("split"):
		weights, err := input.ParseWeights(d.split, variantKeysOf(flag)...)
		if err != nil {
			return failure.Usage(cmd, "--split: %s", err)
		}
		setWeights(flag, weights)
	}
	if isSet("by") {
		if flag.GetDefault().GetSplit() == nil {
			return failure.Usage(cmd, "--by needs a split, such as --split on=10%%")
		}
		flag.Default.Split.By = d.by
	}
	return nil
}

// resolveBooleanVariant returns the key of the only variant with the value true or false, if name is that value and not a key.
// Otherwise it returns name.
func resolveBooleanVariant(flag *hoistv1.Flag, name string) string {
	if flag.GetType() != "boolean" || slices.Contains(variantKeysOf(flag), name) {
		return name
	}
	matches := slices.DeleteFunc(slices.Clone(flag.GetVariants()), func(v *hoistv1.Variant) bool {
		return v.GetValue() == nil || output.Value(v.GetValue()) != name
	})
	if len(matches) != 1 {
		return name
	}
	return matches[0].GetKey()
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

func variantKeysOf(flag *hoistv1.Flag) (keys []string) {
	for _, variant := range flag.GetVariants() {
		keys = append(keys, variant.GetKey())
	}
	return keys
}

// explainInvalidDefault rewords the rejection of an unknown variant in --default, or of a single fraction in --split. It returns other
// errors, and nil, unchanged.
func (d *definitionOptions) explainInvalidDefault(flag *hoistv1.Flag, rejection error) error {
	if rejection == nil {
		return nil
	}
	problems := client.Info(rejection).GetProblems()
	if len(problems) != 1 || !strings.HasPrefix(problems[0].GetField(), "/default") {
		return rejection
	}
	variants, weights := variantKeysOf(flag), flag.GetDefault().GetSplit().GetWeights()
	switch {
	case d.serve != "" && len(variants) > 0 && !slices.Contains(variants, d.serve):
		return failure.New("one of its variants: "+strings.Join(variants, ", "),
			"--default: flag %s has no variant %q", flag.GetKey(), d.serve)
	case d.split != "" && !strings.Contains(d.split, "%") && len(weights) == 1 && len(variants) == 2 &&
		slices.Contains(variants, weights[0].GetVariant()):
		percentage := sentence.PercentCell(sentence.PercentOfWeight(int(weights[0].GetWeight())))
		return failure.New("--split "+weights[0].GetVariant()+"="+percentage, "--split: a single weight needs a percent sign")
	}
	return rejection
}
