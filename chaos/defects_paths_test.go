package chaos_test

// pathDefects make one evaluation path differ from the others. Each names the cell of the suite that must fail.
func pathDefects() []defect {
	const (
		suite = "TestPaths_GiveTheSameResults_Long/"
		clone = `strings.Clone(strings.ToValidUTF8(text, "\uFFFD"))`
	)
	// One edit serves three rows, because each pooled buffer must reveal the missing copy by itself.
	borrow := sourceEdit{"return " + clone, `if strings.HasPrefix(plantedDefect, "exposure-borrows-") {
		return strings.ToValidUTF8(text, "\uFFFD")
	}
	return ` + clone}
	return []defect{
		{name: "exposure-borrows-ofrep", symptom: "an edge queues exposures whose ids point into the OFREP request", folder: "transport",
			edits: []sourceEdit{borrow}, test: suite + "edge/ofrep/plain"},
		{
			name: "exposure-borrows-json", symptom: "the same for a Connect request in JSON on the fast path",
			folder: "transport", test: suite + "edge/connect-json/fast",
		},
		{
			name: "exposure-borrows-proto", symptom: "the same for a Connect request in protobuf on the fast path",
			folder: "transport", test: suite + "chain/connect-proto/fast",
		},
		{name: "preview-borrows-key", symptom: "the preview keeps targeting keys that point into the request", folder: "transport",
			edits: []sourceEdit{
				{
					"l.at[e.Value.(*RecentContext).User] = e",
					"if PLANTED {\ne.Value.(*RecentContext).User = user\n}\nl.at[e.Value.(*RecentContext).User] = e",
				},
			},
			test: suite + "server/ofrep/fast"},
		{name: "fast-path-skips-exposure", symptom: "the fast path of Connect reports no exposures", folder: "transport",
			edits: []sourceEdit{skipStatement("e.server.environments.Exposed(env, flag.Key(), &whole, &j.call.Context)")}, test: suite +
				"server/connect-proto/fast"},
		{
			name: "fast-path-other-value", symptom: "the fast path reads booleans and numbers of a protobuf context as null",
			folder: "transport",
			edits: []sourceEdit{
				{
					"case number == valueNull && kind == protowire.VarintType:",
					"case number == valueNull && kind == protowire.VarintType, PLANTED && kind != protowire.BytesType:",
				},
			},
			test: suite + "server/connect-proto/fast",
		},
		{name: "chain-loses-usage", symptom: "usage that a subscriber reports is not passed on", folder: "transport",
			edits: []sourceEdit{
				{"if batch != nil {\n\t\tif err := u.count(", "if batch != nil && !(PLANTED && u.node == nil) {\n\t\tif err := u.count("},
			},
			test: suite + "chain/grpc/plain"},
		{name: "follow-rejects-new-field", symptom: "a server rejects the JSON follow request of a newer SDK", folder: "transport",
			edits: []sourceEdit{{"true}.Unmarshal(data, m)\n\trequest,", "!PLANTED}.Unmarshal(data, m)\n\trequest,"}},
			test:  "TestFollow_IgnoresUnknownJSONFields"},
	}
}
