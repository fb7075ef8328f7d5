package merge

import (
	"maps"
	"reflect"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// This file merges the top-level fields of flags and segments. It finds them by their JSON names, so a new field needs no code here.

// jsonFields returns the fields of a canonical record.
func jsonFields(record []byte) map[string]jsontext.Value {
	var fields map[string]jsontext.Value
	if err := json.Unmarshal(record, &fields, jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true)); err != nil {
		panic("merge: a canonical record does not decode: " + err.Error())
	}
	return fields
}

// fieldParts returns a part for each field of a canonical record, and for each entry of its maps.
func fieldParts(record []byte) parts {
	all := parts{}
	for name, value := range jsonFields(record) {
		if name != "annotations" && name != "metadata" {
			isStep := name == PathEnabled || name == PathArchived
			all[name] = part{value: string(value), label: "the field " + name, isStep: isStep}
			continue
		}
		for key, entry := range jsonFields(value) {
			all[name+"/"+key] = part{value: string(entry), label: "the entry " + strconv.Quote(key) + " of the " + name}
		}
	}
	return all
}

// mergeFields returns a copy of stored with the edited fields of own.
func mergeFields[T any](c comparison, own, stored *T) *T {
	merged := *stored
	from, to := reflect.ValueOf(own).Elem(), reflect.ValueOf(&merged).Elem()
	for i := range to.NumField() {
		if name, _, _ := strings.Cut(to.Type().Field(i).Tag.Get("json"), ","); c.edited[name] {
			to.Field(i).Set(from.Field(i))
		}
	}
	return &merged
}

// mergeMap merges a map entry by entry.
func mergeMap[V any](c comparison, name string, own, stored map[string]V) map[string]V {
	merged := map[string]V{}
	maps.Copy(merged, stored)
	maps.DeleteFunc(merged, func(key string, _ V) bool { return c.edited[name+"/"+key] })
	for key, value := range own {
		if c.edited[name+"/"+key] {
			merged[key] = value
		}
	}
	if len(merged) == 0 {
		return nil
	}
	return merged
}
