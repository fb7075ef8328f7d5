package requests

import (
	"cmp"
	"encoding/json"
	"maps"
	"strings"
)

// valueSet models flag files or an environment. A key names an item and one of its values, such as "search/rule/g1". An absent value is "".
type valueSet map[string]string

var (
	variantFlags = []string{"search", "banner"}
	variantKeys  = []string{"a", "b", "c"}
	ruleGroups   = []string{"g1", "g2"}
	memberKeys   = []string{"m1", "m2"}
	// probeUsers each match one part of a flag: its target, a rule, the segment or the default.
	probeUsers = []string{"t1", "g1", "g2", "m1", "m2", "anyone"}
	valueKeys  = []string{
		"search/enabled", "search/default", "search/default", "search/rule/g1", "search/rule/g2", "search/target/t1",
		"banner/enabled", "banner/default", "banner/rule/g1", "trial/member/m1", "trial/member/m2", "limits/field/x", "limits/field/y",
		"extra/value",
	}
)

func initialValues() valueSet {
	return valueSet{"search/enabled": "true", "search/default": "a", "search/rule/g1": "b", "banner/enabled": "true", "banner/default": "a",
		"trial/member/m1": "true", "limits/field/x": "0", "limits/field/y": "0"}
}

func splitValueKey(key string) (item, part, name string) {
	item, part, _ = strings.Cut(key, "/")
	part, name, _ = strings.Cut(part, "/")
	return item, part, name
}

func itemOf(key string) string {
	item, _, _ := splitValueKey(key)
	return item
}

// withEdit returns the values with what has changed from before to after.
func (v valueSet) withEdit(before, after valueSet) valueSet {
	edited := maps.Clone(v)
	for _, key := range valueKeys {
		if before[key] != after[key] {
			edited[key] = after[key]
		}
	}
	return edited
}

// withLimitsOf returns the values with the config "limits" of other values.
func (v valueSet) withLimitsOf(other valueSet) valueSet {
	edited := maps.Clone(v)
	edited["limits/field/x"], edited["limits/field/y"] = other["limits/field/x"], other["limits/field/y"]
	return edited
}

func (v valueSet) limitsJSON() string {
	return `{"x":` + v["limits/field/x"] + `,"y":` + v["limits/field/y"] + `}`
}

// results returns what each user is served, by "flag for user".
func (v valueSet) results() map[string]string {
	results := map[string]string{}
	for _, user := range probeUsers {
		for _, key := range variantFlags {
			served := cmp.Or(v[key+"/target/"+user], v[key+"/rule/"+user], v[key+"/default"])
			switch {
			case v[key+"/enabled"] == "":
				served = "none"
			case v["trial/member/"+user] != "":
				served = "member"
			case strings.Contains(served, "%"):
				served = "split"
			}
			results[key+" for "+user] = served
		}
		if results["limits for "+user] = v.limitsJSON(); v["extra/value"] != "" {
			results["extra for "+user] = v["extra/value"]
		}
	}
	return results
}

// content returns the values as a flag file. The description changes with each commit, and changes no result.
func (v valueSet) content(description string) object {
	flags := []object{
		{"key": "limits", "kind": "config", "type": "object", "value": json.RawMessage(v.limitsJSON()), "description": description},
	}
	for _, key := range variantFlags {
		flags = append(flags, v.variantFlag(key))
	}
	if value := v["extra/value"]; value != "" {
		flags = append(flags, object{"key": "extra", "kind": "config", "type": "number", "value": json.RawMessage(value)})
	}
	members := []string{"founder"}
	for _, key := range memberKeys {
		if v["trial/member/"+key] != "" {
			members = append(members, key)
		}
	}
	return object{"flags": flags, "segments": []object{{"key": "trial", "include": members}}}
}

func (v valueSet) variantFlag(key string) object {
	var rules []object
	addRule := func(id, attribute, value, variant string) {
		if variant != "" {
			clause := object{"attribute": attribute, "operator": "in", "values": []string{value}}
			rules = append(rules, object{"id": id, "if": []object{clause}, "then": variant})
		}
	}
	addRule("targets-"+v[key+"/target/t1"], "targetingKey", "t1", v[key+"/target/t1"])
	rules = append(rules, object{"id": "members", "if": []object{{"operator": "segment", "values": []string{"trial"}}}, "then": "member"})
	for _, group := range ruleGroups {
		addRule(group, "group", group, v[key+"/rule/"+group])
	}
	var served any = v[key+"/default"]
	if strings.Contains(v[key+"/default"], "%") {
		weights := object{}
		for weight := range strings.SplitSeq(v[key+"/default"], ",") {
			variant, percentage, _ := strings.Cut(weight, "=")
			weights[variant] = percentage
		}
		served = object{"split": weights}
	}
	return object{"key": key, "type": "string", "enabled": v[key+"/enabled"] != "", "off": "none", "rules": rules, "default": served,
		"variants": object{"a": "a", "b": "b", "c": "c", "member": "member", "none": "none"}}
}
