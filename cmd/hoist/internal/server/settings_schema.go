package server

import (
	"github.com/hoistflags/hoist/cluster"
	"github.com/hoistflags/hoist/cluster/storage"
	"github.com/hoistflags/hoist/internal/format/schema"
)

// SettingsSchema returns the format of the file for --config, derived from the table of settings.
func SettingsSchema() schema.File {
	file := schema.Object()
	for _, o := range serverOptions() {
		property := &schema.Schema{Description: o.help, Default: o.fallback}
		switch o.fallback.(type) {
		case bool:
			property.Type = "boolean"
		case int:
			property.Type = "integer"
		case []string: // a list, or one string with commas
			property.AnyOf = []*schema.Schema{{Type: "array", Items: &schema.Schema{Type: "string"}}, {Type: "string"}}
		default: // numbers are converted, as in disk_ballast: 0
			property.AnyOf = []*schema.Schema{{Type: "string"}, {Type: "integer"}}
		}
		if o.fallback == "" {
			property.Default = nil
		}
		file.Properties.Set(o.key, property)
	}
	schema.Property(file, "profile").Enum = schema.Enum(cluster.ProfileAuto, cluster.ProfileLAN, cluster.ProfileWAN)
	schema.Property(file, "log_store").Enum = schema.Enum(storage.Bolt, storage.WAL)
	definitions := schema.Reflect(nil)
	definitions.Set("Settings", file)
	return schema.File{Root: "Settings", Definitions: definitions}
}
