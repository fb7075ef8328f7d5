package program

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"net/http"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
)

var updateReference = flag.Bool("update", false, "regenerate the generated parts of docs/reference")

// The reference is generated from the help, the OpenAPI document and the JSON Schemas.
func TestManual_GeneratedReferenceIsCurrent(t *testing.T) {
	root := Commands()
	parts := map[string]string{}
	for name, reference := range map[string]splitReference{"commands": commandReference(t, root), "api": apiReference(t)} {
		reference.resolveLinks(t, name)
		reference.checkPages(t, name)
		parts[name+".md "+name] = reference.index
	}
	for _, name := range []string{"server", "edge"} {
		c, _, err := root.Find([]string{name})
		require.NoError(t, err)
		c.Flags().SortFlags = false // definition order keeps related options together
		parts["settings.md "+name] = optionTable(visibleOptions(c), false)
	}
	described := map[string]bool{} // templates in flag files use the types of plans
	parts["fields.md plan"] = typeSections(fileTypes(t, "plan"), []string{"Plan"}, "", described, nil)
	parts["fields.md flags"] = typeSections(fileTypes(t, "flags"), []string{"FlagFile"}, "", described, nil)
	for place, part := range parts {
		page, name, _ := strings.Cut("docs/reference/"+place, " ")
		before, rest, _ := strings.Cut(readManualPages(t)[page], "<!-- begin "+name+" -->\n")
		old, after, found := strings.Cut(rest, "<!-- end "+name+" -->")
		require.True(t, found, "%s has no markers for %s", page, name)
		if *updateReference {
			text := before + "<!-- begin " + name + " -->\n" + part + "<!-- end " + name + " -->" + after
			require.NoError(t, os.WriteFile(repositoryRoot+page, []byte(text), 0o644))
		} else if old != part {
			t.Errorf(staleReference, page)
		}
	}
}

// tableRow returns a row of a Markdown table. Text outside code spans stays literal.
func tableRow(cells ...string) string {
	for i, cell := range cells {
		if !strings.HasPrefix(cell, "`") {
			cell = strings.NewReplacer("<", "&lt;", "*", `\*`).Replace(cell)
		}
		cells[i] = strings.NewReplacer("|", `\|`, "\n", " ").Replace(cell)
	}
	return "| " + strings.Join(cells, " | ") + " |\n"
}

func tableHeader(columns ...string) string {
	return tableRow(columns...) + strings.Repeat("|---", len(columns)) + "|\n"
}

func visibleOptions(c *cobra.Command) (all []*pflag.Flag) {
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden && f.Name != "help" {
			all = append(all, f)
		}
	})
	return all
}

var settingVariablePattern = regexp.MustCompile(` \(HOIST_SERVER__\w+\)`)

func optionRow(f *pflag.Flag, withArgument bool) string {
	name, usage, value := "--"+f.Name, f.Usage, ""
	if withArgument {
		var argument string
		argument, usage = pflag.UnquoteUsage(f)
		name = strings.TrimSpace(name + " " + argument)
	}
	if f.Shorthand != "" {
		name = "-" + f.Shorthand + ", " + name
	}
	if !slices.Contains([]string{"", "0", "0s", "false", "[]"}, f.DefValue) {
		value = "`" + f.DefValue + "`"
	}
	return tableRow("`"+name+"`", settingVariablePattern.ReplaceAllString(usage, ""), value)
}

func optionTable(all []*pflag.Flag, withArgument bool) string {
	table := tableHeader("option", "what it does", "default")
	for _, f := range all {
		table += optionRow(f, withArgument)
	}
	return table
}

// commandReference describes every command. An option that many commands define alike is described once.
func commandReference(t *testing.T, root *cobra.Command) splitReference {
	t.Helper()
	const sharedFrom = 20
	var commands []*cobra.Command
	uses, shared := map[string]int{}, map[string]*pflag.Flag{}
	forEachCommand(root, func(c *cobra.Command) {
		if c.HasParent() && !c.Hidden && (!c.HasSubCommands() || len(visibleOptions(c)) > 0) {
			commands = append(commands, c)
			for _, f := range visibleOptions(c) {
				uses[optionRow(f, true)]++
				count, other := uses[optionRow(f, true)], shared[f.Name]
				if count >= sharedFrom && (other == nil || includesOption(f, other) ||
					count > uses[optionRow(other, true)] && !includesOption(other, f)) {
					shared[f.Name] = f
				}
			}
		}
	})
	index, pages := "## Commands by task\n\n"+tableHeader("task", "commands"), map[string]string{}
	for _, group := range root.Groups() {
		title := strings.TrimSuffix(group.Title, ":")
		page := headingAnchors("# " + title)[0] + ".md"
		pages[page] = "# Commands: " + title + "\n"
		var links []string
		for _, top := range root.Commands() {
			members := slices.DeleteFunc(slices.Clone(commands), func(c *cobra.Command) bool {
				return !strings.HasPrefix(c.CommandPath()+" ", top.CommandPath()+" ")
			})
			if len(members) == 0 {
				continue
			}
			require.NotEmpty(t, top.GroupID, "%s has no group, and so no page", top.CommandPath())
			if top.GroupID != group.ID {
				continue
			}
			links = append(links, fmt.Sprintf("[%s](#%s)", top.Name(), strings.ReplaceAll(members[0].CommandPath(), " ", "-")))
			for _, c := range members {
				pages[page] += commandSection(c, shared)
			}
		}
		index += tableRow("["+title+"](commands/"+page+")", strings.Join(links, ", "))
	}
	byName := func(a, b *pflag.Flag) int { return cmp.Compare(a.Name, b.Name) }
	var connection, others []*pflag.Flag
	for _, f := range slices.SortedFunc(maps.Values(shared), byName) {
		if slices.Contains(connectionOptionNames, f.Name) {
			connection = append(connection, f)
		} else {
			others = append(others, f)
		}
	}
	index += "\n## Shared options\n\n" + optionTable(others, true) + "\n### Connection options\n\n" + optionTable(connection, true)
	return splitReference{index, pages}
}

// includesOption reports whether the description of general also describes f. That of --wait covers writes with and without a guard.
func includesOption(general, f *pflag.Flag) bool {
	return optionRow(general, true) == optionRow(f, true) || strings.HasSuffix(general.Usage, "; without a guard, "+f.Usage)
}

// connectionOptionNames lists the shared options that the section of a command names as one group, if the command has all of them.
var connectionOptionNames = []string{"addr", "ca-file", "cert-file", "context", "key-file", "tenant", "timeout", "token"}

func commandSection(c *cobra.Command, shared map[string]*pflag.Flag) string {
	text := fmt.Sprintf("\n## %s\n\n`%s`\n\n%s.\n", c.CommandPath(), strings.TrimSuffix(c.UseLine(), " [flags]"), c.Short)
	if path := c.CommandPath(); path == "hoist server" || path == "hoist edge" {
		return text + "\n[Settings](../settings.md) lists its options.\n"
	}
	var own []*pflag.Flag
	var names []string
	for _, f := range visibleOptions(c) {
		if other := shared[f.Name]; other != nil && includesOption(other, f) {
			names = append(names, "`--"+f.Name+"`")
		} else if formats, ok := strings.CutPrefix(f.Usage, "output: "); ok && f.DefValue == shared["output"].DefValue {
			names = append(names, "`--output` ("+formats+")")
		} else {
			own = append(own, f)
		}
	}
	others := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return slices.Contains(connectionOptionNames, strings.Trim(name, "`-"))
	})
	if len(names)-len(others) == len(connectionOptionNames) {
		names = slices.Insert(others, 0, "[connection options](#connection-options)")
	}
	if len(own) > 0 {
		text += "\n" + optionTable(own, true)
	}
	if len(names) > 0 {
		text += "\n[Shared options](#shared-options): " + strings.Join(names, ", ") + ".\n"
	}
	return text
}

// jsonSchema is the part of JSON Schema that the reference shows.
type jsonSchema struct {
	Ref                               string `json:"$ref"`
	Description                       string
	Type, Const, AdditionalProperties any
	Enum                              []any
	Required                          []string
	Items                             *jsonSchema
	AnyOf, OneOf                      []*jsonSchema
	Properties, Definitions, Schemas  map[string]*jsonSchema
	Pattern, Format                   string
}

func refName(ref string) string { return ref[strings.LastIndex(ref, "/")+1:] }

// typeName describes the type of a value, and calls link for each named type.
func (s *jsonSchema) typeName(link func(name string) string) string {
	var choices []string
	for _, choice := range slices.Concat(s.AnyOf, s.OneOf) {
		choices = append(choices, choice.typeName(link))
	}
	for _, value := range s.Enum {
		choices = append(choices, fmt.Sprintf("`%v`", value))
	}
	switch {
	case s.Ref != "":
		return link(refName(s.Ref))
	case s.Const != nil:
		return fmt.Sprintf("`%v`", s.Const)
	case len(choices) > 0:
		return strings.Join(slices.Compact(choices), " or ")
	case s.Items != nil:
		return "list of " + s.Items.typeName(link)
	case strings.Contains(s.Pattern, "|ms|"):
		return "duration"
	case s.Format == "date-time":
		return "time"
	case s.Type == nil:
		return "any"
	}
	if values, ok := s.AdditionalProperties.(map[string]any); ok && values["$ref"] != nil {
		return "map of " + link(refName(fmt.Sprint(values["$ref"])))
	}
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(s.Type), "[]"), " ", " or ")
}

// baseTypes maps a type to another type that describes most of its fields.
var baseTypes = map[string]string{"Config": "Flag", "ConfigState": "Flag", "FlagState": "Flag", "SegmentState": "Segment"}

// commonFields maps the fields that many responses have to a type from which their one description is taken.
var commonFields = map[string]string{"epoch": "Position", "revision": "Position", "nextCursor": "ChangeList"}

func isCommonField(types map[string]*jsonSchema, field string, value *jsonSchema) bool {
	source := types[commonFields[field]]
	return source != nil && source.Properties[field].Description == value.Description
}

// typeSections describes the roots and every type that they refer to, except those already described. A type that has an entry in
// external is linked to that address instead.
func typeSections(
	types map[string]*jsonSchema, roots []string, suffix string, described map[string]bool, external map[string]string,
) (text string) {
	queue := slices.Clone(roots)
	link := func(name string) string {
		queue = append(queue, name)
		return cmp.Or(external[name], typeLink(name, suffix))
	}
	for ; len(queue) > 0; queue = queue[1:] {
		if name := queue[0]; !described[name] && external[name] == "" {
			described[name] = true
			text += "\n### " + name + suffix + "\n" + describeType(types, name, link)
		}
	}
	return text
}

// describeType returns the body of a type's section, and calls link for each type that it refers to.
func describeType(types map[string]*jsonSchema, name string, link func(name string) string) (text string) {
	s := types[name]
	if s.Description != "" {
		text += "\n" + s.Description + "\n"
	}
	if len(s.Properties) == 0 {
		text += "\nType: " + s.typeName(link) + ".\n"
	}
	for _, object := range slices.Concat([]*jsonSchema{s}, s.AnyOf, s.OneOf) {
		var rows string
		var common, repeated []string
		for _, field := range slices.Sorted(maps.Keys(object.Properties)) {
			label, value := "`"+field+"`", object.Properties[field]
			if slices.Contains(object.Required, field) {
				label += " (required)"
			}
			if isCommonField(types, field, value) && name != commonFields[field] {
				common = append(common, label)
				continue
			}
			if base := types[baseTypes[name]]; base != nil && reflect.DeepEqual(base.Properties[field], value) {
				repeated = append(repeated, label)
				continue
			}
			rows += tableRow(label, value.typeName(link), value.Description)
		}
		if rows != "" {
			text += "\n" + tableHeader("field", "type", "meaning") + rows
		}
		if len(repeated) > 0 {
			text += "\nFields as in " + link(baseTypes[name]) + ": " + strings.Join(repeated, ", ") + ".\n"
		}
		if len(common) > 0 {
			text += "\n[Common fields](#common-fields): " + strings.Join(common, ", ") + ".\n"
		}
	}
	return text
}

// linksToFileTypes returns a link to fields.md for each type of the API that this page describes in the same words. The API prefixes the
// names of some types of plans with "Plan".
func linksToFileTypes(t *testing.T, api map[string]*jsonSchema) map[string]string {
	t.Helper()
	files := fileTypes(t, "flags")
	maps.Copy(files, fileTypes(t, "plan"))
	links := map[string]string{}
	for name := range api {
		for _, fileName := range []string{name, strings.TrimPrefix(name, "Plan")} {
			if files[fileName] != nil && isSameType(api, files, name, fileName, map[[2]string]bool{}) {
				links[name] = strings.Replace(typeLink(fileName, ""), "(#", "(../fields.md#", 1)
			}
		}
	}
	return links
}

// isSameType reports whether two types, and all types that they refer to, have the same description. visited holds the pairs that
// have been reached, because a type can refer to itself.
func isSameType(a, b map[string]*jsonSchema, nameA, nameB string, visited map[[2]string]bool) bool {
	pair := [2]string{nameA, nameB}
	if visited[pair] {
		return true
	}
	visited[pair] = true
	describe := func(types map[string]*jsonSchema, name string) (text string, references []string) {
		text = describeType(types, name, func(reference string) string {
			references = append(references, reference)
			return "TYPE"
		})
		return text, references
	}
	textA, referencesA := describe(a, nameA)
	textB, referencesB := describe(b, nameB)
	return textA == textB && slices.EqualFunc(referencesA, referencesB, func(x, y string) bool { return isSameType(a, b, x, y, visited) })
}

func typeLink(name, suffix string) string {
	return "[" + name + "](#" + headingAnchors("# " + name + suffix)[0] + ")"
}

// fileTypes returns the types of a file format's JSON Schema by name.
func fileTypes(t *testing.T, format string) map[string]*jsonSchema {
	t.Helper()
	var document jsonSchema
	require.NoError(t, json.Unmarshal([]byte(mustRun(t, "schema", format)), &document))
	return document.Definitions
}

type apiParameter struct {
	Ref                   string `json:"$ref"`
	In, Name, Description string
}

type apiBody struct {
	Content map[string]struct{ Schema *jsonSchema }
}

type apiOperation struct {
	Summary, Description string
	Tags                 []string
	Parameters           []apiParameter
	RequestBody          apiBody
	Responses            map[string]apiBody
	Permission           struct{ Verb, Role string } `json:"x-hoist-permission"`
}

// apiGroups assigns the tags of the OpenAPI document to pages. A type is described on the first page that needs it.
var apiGroups = []struct{ page, title, tags string }{
	{"flags.md", "Flags and segments", "feature-flags configs segments splits"},
	{"rollouts.md", "Rollouts and templates", "rollouts templates metric-sources"},
	{"automation.md", "Guards, schedules, triggers and routes", "guards schedules trigger routes"},
	{"experiments.md", "Experiments", "experiments metrics events"},
	{"changes.md", "Approvals, promotions and history", "approvals promotions history audit"},
	{"clients.md", "Clients and usage", "clients delivery usage stale"},
	{"administration.md", "Administration", "tenants environments members notification-targets openapi.json"},
}

// apiReference describes the OpenAPI document that a server returns.
func apiReference(t *testing.T) splitReference {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, startDevServer(t)+"/api/v1/openapi.json", nil)
	require.NoError(t, err)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	var document struct {
		Paths      map[string]map[string]apiOperation
		Components struct {
			Parameters map[string]apiParameter
			Schemas    map[string]*jsonSchema
		}
	}
	require.NoError(t, json.NewDecoder(response.Body).Decode(&document))

	const suffix = " object"                                      // keeps the anchors of types apart from those of sections
	types, sections := map[string][]string{}, map[string]string{} // by tag
	external := linksToFileTypes(t, document.Components.Schemas)
	for _, path := range slices.Sorted(maps.Keys(document.Paths)) {
		for _, method := range []string{"get", "post", "put", "patch", "delete"} {
			if op, ok := document.Paths[path][method]; ok {
				tag := op.Tags[0]
				link := func(name string) string {
					types[tag] = append(types[tag], name)
					return cmp.Or(external[name], typeLink(name, suffix))
				}
				sections[tag] += "\n### `" + strings.ToUpper(method) + " " + path + "`\n\n"
				sections[tag] += op.describe(document.Components.Parameters, link)
			}
		}
	}
	described := map[string]bool{}
	errorTypes := typeSections(document.Components.Schemas, []string{"Problem"}, suffix, described, nil)
	index, pages := "## Resources\n\n"+tableHeader("page", "resources"), map[string]string{}
	for _, group := range apiGroups {
		text := "# REST API: " + group.title + "\n"
		var links, roots []string
		for tag := range strings.FieldsSeq(group.tags) {
			require.NotEmpty(t, sections[tag], "no operation has the tag %s", tag)
			text += "\n## " + tag + "\n" + sections[tag]
			links, roots = append(links, typeLink(tag, "")), append(roots, types[tag]...)
			delete(sections, tag)
		}
		slices.Sort(roots)
		pages[group.page] = text + "\n## Types\n" + typeSections(document.Components.Schemas, roots, suffix, described, external)
		index += tableRow("["+group.title+"](api/"+group.page+")", strings.Join(links, ", "))
	}
	require.Empty(t, slices.Sorted(maps.Keys(sections)), "add these tags to apiGroups")
	index += "\n## Common parameters\n\n" + tableHeader("name", "in", "meaning")
	for _, key := range slices.Sorted(maps.Keys(document.Components.Parameters)) {
		if p := document.Components.Parameters[key]; !isOwnParameter(key) {
			index += tableRow("`"+p.Name+"`", p.In, p.Description)
		}
	}
	index += "\n## Paging\n\n" + tableHeader("parameter", "meaning")
	for _, key := range pagingParameters {
		p := document.Components.Parameters[key]
		index += tableRow("`"+p.Name+"`", p.Description)
	}
	index += "\n## Common fields\n\n" + tableHeader("field", "type", "meaning")
	for _, field := range slices.Sorted(maps.Keys(commonFields)) {
		value := document.Components.Schemas[commonFields[field]].Properties[field]
		index += tableRow("`"+field+"`", value.typeName(nil), value.Description)
	}
	return splitReference{index + "\n## Errors\n" + errorTypes, pages}
}

var pagingParameters = []string{"query.limit", "query.cursor"}

func isOwnParameter(key string) bool {
	return strings.HasPrefix(key, "query.") && key != "query.environment"
}

func (op apiOperation) describe(parameters map[string]apiParameter, link func(name string) string) string {
	text := strings.TrimSpace(op.Summary+". "+op.Description) + "\n\n- Permission: `" + op.Permission.Verb + "`"
	if op.Permission.Role != "" {
		text += " (" + op.Permission.Role + ")"
	}
	var paging []string
	for _, p := range op.Parameters {
		if key := refName(p.Ref); slices.Contains(pagingParameters, key) {
			paging = append(paging, "`?"+parameters[key].Name+"=`")
		} else if isOwnParameter(key) {
			text += strings.TrimSuffix("\n- `?"+parameters[key].Name+"=`: "+parameters[key].Description, ": ")
		}
	}
	if len(paging) > 0 {
		text += "\n- [Paging](#paging): " + strings.Join(paging, ", ")
	}
	if body := op.RequestBody.Content["application/json"].Schema; body != nil {
		text += "\n- Body: " + body.typeName(link)
	}
	for _, status := range slices.Sorted(maps.Keys(op.Responses)) {
		if body := op.Responses[status].Content["application/json"].Schema; body != nil {
			text += "\n- " + status + ": " + body.typeName(link)
		}
	}
	return text + "\n"
}
