package schema

import (
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/shortform"
)

// File is a file format that users write. Root names the definition that describes a whole document.
type File struct {
	Root        string
	Definitions *Definitions
}

// Document returns a self-contained JSON Schema that accepts a document of any of the formats. It uses draft 7, which editors
// support best.
func Document(title string, files ...File) ([]byte, error) {
	all := Reflect(nil)
	var roots []map[string]string
	for _, file := range files {
		for name, definition := range file.Definitions.schemas {
			// flag files and plans share the parts of a plan
			if other := all.schemas[name]; other != nil && !reflect.DeepEqual(other, definition) {
				return nil, fmt.Errorf("schema: two file formats define %s differently", name)
			}
			all.Set(name, definition)
		}
		roots = append(roots, map[string]string{"$ref": "#/definitions/" + file.Root})
	}
	definitions, err := all.Encode("#/definitions/")
	if err != nil {
		return nil, err
	}
	data, err := json.MarshalIndent(struct {
		Schema      string              `json:"$schema"`
		Title       string              `json:"title"`
		AnyOf       []map[string]string `json:"anyOf"`
		Definitions json.RawMessage     `json:"definitions"`
	}{"http://json-schema.org/draft-07/schema#", title, roots, definitions}, "", "  ")
	return append(data, '\n'), err
}

// flagFile is a document that package manifest parses.
type flagFile struct {
	Flags     []evaluator.Flag     `json:"flags,omitempty" jsonschema_description:"Feature flags and configs."`
	Segments  []evaluator.Segment  `json:"segments,omitempty" jsonschema_description:"Named sets of users that rules refer to."`
	Schedules []model.Schedule     `json:"schedules,omitempty" jsonschema_description:"Timed changes of a variant's percentage."`
	Templates []model.PlanTemplate `json:"templates,omitempty" jsonschema_description:"Named rollout plans that any flag or config can use."`
}

// Flags returns the format of flag files, in both the short and the long form.
func Flags() File {
	d := Reflect(map[string]any{"FlagFile": flagFile{}})
	for _, list := range d.Get("FlagFile").Properties.FromOldest() {
		allowAlso(list, &Schema{Type: "null"})
	}
	d.Get("FlagFile").PatternProperties = map[string]*Schema{"^x-": {Description: "Ignored. A place for YAML anchors."}}
	AddPlanForms(d)
	AddTemplateForms(d)
	delete(d.schemas, "Plan")
	delete(d.schemas, "PlanTarget")
	d.Set("Percentages", &Schema{
		Type:                 "object",
		MinProperties:        new(uint64(1)),
		Description:          "Maps the key of each variant to its percentage of users, such as 12.5%. The percentages add up to 100%.",
		AdditionalProperties: &Schema{Type: "string", Pattern: shortform.PercentPattern},
	})
	allowAlso(Property(d.Get("Split"), "weights"), Ref("Percentages"))
	allowAlso(d.Get("Split"), Ref("Percentages"))
	allowAlso(Property(d.Get("Level"), "weight"), &Schema{Type: "string", Pattern: shortform.PercentPattern})
	allowAlso(d.Get("Serve"), &Schema{Type: "string"})

	flag := d.Get("Flag")
	allowAlso(Property(flag, "variants"), &Schema{Type: "object", AdditionalProperties: &Schema{Not: &Schema{Type: "null"}}})
	flag.If, flag.Then = hasValue("kind", string(evaluator.KindConfig)), &Schema{Required: []string{"value"}}
	flag.Else = &Schema{
		Required: []string{"default"},
		If:       hasValue("type", string(evaluator.TypeBoolean)),
		Else:     &Schema{Required: []string{"variants"}},
	}
	return File{"FlagFile", d}
}

// hasValue returns the condition that an object has the property with that value.
func hasValue(property, value string) *Schema {
	s := &Schema{Properties: Object().Properties, Required: []string{property}}
	s.Properties.Set(property, &Schema{Const: value})
	return s
}

// Plan returns the format of rollout plans.
func Plan() File {
	d := Reflect(map[string]any{"Plan": model.Plan{}})
	AddPlanForms(d)
	return File{"Plan", d}
}

// AddPlanForms extends the reflected definitions of a plan by the forms that rollout.ParsePlan accepts in addition.
func AddPlanForms(d *Definitions) {
	allowAlso(d.Get("Analysis"), &Schema{Const: "none"})
	addAlias(d.Get("Plan"), "controls", "seat")
	addAlias(d.Get("RollbackWindow"), "rollouts", "landings")
	d.Get("PlanTarget").OneOf = []*Schema{{Required: []string{"variant"}}, {Required: []string{"value"}}}
}

// AddTemplateForms restricts the plan of a template to the fields that do not belong to a single rollout. Call AddPlanForms first.
func AddTemplateForms(d *Definitions) {
	plan, target := d.Copy("Plan", "TemplatePlan"), d.Copy("PlanTarget", "TemplateTarget")
	for _, name := range []string{"name", "environment", "flag", "controls", "seat"} {
		plan.Properties.Delete(name)
	}
	target.Properties.Delete("variant")
	target.Properties.Delete("value")
	plan.Required, target.OneOf = nil, nil
	plan.Properties.Set("target", &Schema{Ref: Ref("TemplateTarget").Ref, Description: "How users are assigned to variants."})
	template := d.Get("PlanTemplate")
	template.Properties.Set("plan", &Schema{Ref: Ref("TemplatePlan").Ref, Description: Property(template, "plan").Description})
}

// addAlias adds the documented name of a plan field that is stored under another name. rollout.ParsePlan accepts either.
func addAlias(object *Schema, documented, stored string) {
	property := Property(object, stored)
	object.Properties.Set(documented, new(*property))
	property.Description, property.Deprecated = "Deprecated name of the field `"+documented+"`.", true
	Optional(object, stored)
}
