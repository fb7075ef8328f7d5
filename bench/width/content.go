package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"
)

// This file fills an installation. The objects named probe are the same at each scale, and all other numbers are multiplied by it.

const (
	flagsPerScale    = 300 // in each of dev, staging and production
	segmentsPerScale = 30
	largestSegment   = 5000
	probeFlags       = 60
	editsOfAllFlags  = 20 // in dev; they write most of the audit log
)

// object is a JSON object.
type object = map[string]any

func encode(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return string(text)
}

var countries = strings.Fields("DE FR US GB JP BR IN CA ES IT")

func flagKey(i int) string { return fmt.Sprintf("flag-%05d", i) }

func userKeys(first, count int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprint("user-", first+3*i))
	}
	return keys
}

// edit is how a flag differs from its first version.
type edit struct{ note, country string }

// newFlag returns a flag with individual targets, a segment and a split.
func newFlag(key string, i int, segment string, e edit) object {
	clause := func(attribute, operator string, values ...string) object {
		return object{"attribute": attribute, "operator": operator, "values": values}
	}
	on, weights := object{"variant": "on"}, []object{{"variant": "on", "weight": 20_000}, {"variant": "off", "weight": 80_000}}
	return object{
		"key": key, "type": "boolean", "enabled": true, "description": fmt.Sprint("Feature number ", i, " of the shop", e.note),
		"owner": fmt.Sprint("team-", i%12), "tags": []string{fmt.Sprint("area-", i%20)},
		"variants": []object{{"key": "on", "value": true}, {"key": "off", "value": false}},
		"off":      "off", "default": object{"variant": "off"},
		"rules": []object{
			{"id": "targets-on", "if": []object{clause("targetingKey", "in", userKeys(7*i, 5)...)}, "then": on},
			{"id": "members", "if": []object{{"operator": "segment", "values": []string{segment}}}, "then": on},
			{"id": "markets", "if": []object{
				clause("country", "in", cmp.Or(e.country, countries[i%10]), countries[(i+3)%10]),
				clause("version", "semver-gte", fmt.Sprintf("2.%d.0", i%9)),
			}, "then": object{"split": object{"weights": weights}}},
		},
	}
}

func probe(i int, e edit) object { return newFlag(fmt.Sprint("probe-", i), i, "probe", e) }

// flag returns an ordinary flag. One in ten has a prerequisite, and ten share a segment.
func (s *site) flag(i int, e edit) object {
	f := newFlag(flagKey(i), i, fmt.Sprint("segment-", i%(segmentsPerScale*s.scale)), e)
	if i%10 == 4 {
		f["prerequisites"] = []object{{"flag": flagKey(i/100*100 + 99), "variants": []string{"on"}}}
	}
	return f
}

// content returns a flag file with the probes, and with the ordinary flags and segments of a scale.
func (s *site) content(scale int, e edit) string {
	var flags []object
	for i := range probeFlags {
		flags = append(flags, probe(i, edit{}))
	}
	for i := range flagsPerScale * scale {
		flags = append(flags, s.flag(i, e))
	}
	segments := []object{{"key": "probe", "include": userKeys(0, 100)}}
	for i := range segmentsPerScale * scale {
		size := float64(largestSegment*scale) / math.Pow(float64(i+1), 1.5)
		segments = append(segments, object{"key": fmt.Sprint("segment-", i), "include": userKeys(131*i, max(100, int(size)))})
	}
	return encode(object{"flags": flags, "segments": segments})
}

func (s *site) apply(environment string, scale int, e edit) error {
	if err := s.write("all.json", s.content(scale, e)); err != nil {
		return err
	}
	_, err := s.do("hoist apply -f all.json --timeout 5m -e " + environment)
	return err
}

// daysAhead returns a time at which nothing is due during the measurement.
func daysAhead(days int) string { return time.Now().UTC().AddDate(0, 0, 2+days).Format(time.RFC3339) }

func putFlag(environment string, flag, write object) string {
	return "FlagService/Put " + encode(object{"environment": environment, "flag": flag, "write": write})
}

const (
	approveRequest = "approver POST /api/v1/config/approvals/{id}/approve {}"
	applyRequest   = "POST /api/v1/config/approvals/{id}/apply {}"
)

// activities returns the steps that production has seen for the flag with an index. Each activity has its own range of flags.
func (s *site) activities(i int) []string {
	key := flagKey(i)
	propose := putFlag("production", s.flag(i, edit{country: "NL"}), object{"changeTitle": "Launch " + key})
	start := fmt.Sprintf(`POST /api/v1/rollouts/from-template {"flag":%q,"hold":"24h","noAnalysis":true,"controls":"default"}`, key)
	switch position := i / s.scale; {
	case position < 40:
		return []string{start, `POST /api/v1/rollouts/{id}/promote {"full":true,"reason":"done"}`}
	case position < 50:
		return []string{start, `POST /api/v1/rollouts/{id}/abort {"reason":"errors"}`}
	case position < 55:
		return []string{start}
	case position < 155:
		schedule := []string{
			`one-time {"action":"SET_PERCENTAGE","targetPercentage":50,"controls":"default"`,
			`one-time {"action":"DISABLE"`,
			`window {"action":"DISABLE","endTime":"` + daysAhead(i%60+1) + `"`,
			fmt.Sprintf(`recurring {"action":"DISABLE","cron":"%d 3 * * 1-5","timezone":"Europe/Berlin"`, i%60),
		}[i%4]
		return []string{fmt.Sprintf(`POST /api/v1/config/schedules/%s,"startTime":%q,"flagId":%q}`, schedule, daysAhead(i%60), key)}
	case position < 175 && i%4 == 0:
		return []string{propose, approveRequest, `POST /api/v1/config/approvals/{id}/schedule {"scheduledAt":"` + daysAhead(i%20) + `"}`}
	case position < 175:
		return []string{propose}
	case position < 178:
		return []string{"hoist experiment create --split off,on --metric sales --flag " + key + " test-" + key,
			"POST /api/v1/experiments/test-" + key + "/start {}"}
	case i%5 == 0 || i%100 == 99: // an edit of a prerequisite would clear the approvals of its dependents
		return []string{propose, "POST /api/v1/config/approvals/{id}/cancel {}"}
	}
	return []string{propose, approveRequest, applyRequest}
}

func (s *site) fill() (err error) {
	do := func(step string) (out string) {
		if err == nil {
			out, err = s.do(step)
		}
		return out
	}
	apply := func(environment string, scale int, e edit) {
		if err == nil {
			err = s.apply(environment, scale, e)
		}
	}
	s.tokens.Admin = do("hoist token bootstrap")
	s.tokens.Approver = do("hoist token create --kind admin --role approver --owner bob")
	s.tokens.SDK = do("hoist token create --kind server -e production")
	do("hoist env policy -e production --protected=false")
	do("hoist env policy -e staging --approvals 0")
	for _, environment := range []string{"dev", "staging", "production"} {
		apply(environment, s.scale, edit{})
	}
	for i := range 3 * (s.scale - 1) {
		do(fmt.Sprint("hoist env create preview-", i))
		apply(fmt.Sprint("preview-", i), 0, edit{})
	}
	do("hoist metric put sales --event purchase --from servers")
	do("hoist experiment create probe --split off,on --metric sales --flag probe-1")
	do("hoist experiment start probe")
	do("hoist rollout start probe-2 --hold 24h --no-analysis --controls default")
	do("hoist flag schedule create probe-3 --disable --at " + daysAhead(5))
	if err == nil {
		count := flagsPerScale * s.scale // the ended requests come first, because every open request makes later writes dearer
		err = s.doEach(count, func(i int) []string { return s.activities((i + 178*s.scale) % count) })
	}
	for i := range editsOfAllFlags {
		apply("dev", s.scale, edit{note: fmt.Sprint(", version ", i)})
	}
	apply("dev", s.scale, edit{})
	return err
}

// sendTraffic reports the usage of applications, and evaluates flags. The server keeps some of that only in memory.
func (s *site) sendTraffic() error {
	return s.doEach(20*s.scale, func(application int) (steps []string) {
		name := fmt.Sprint("app-", application)
		var counts []object
		for i := range 60 {
			key := flagKey((15*application + i) % (flagsPerScale * s.scale))
			if application < 3 {
				key = fmt.Sprint("probe-", i%probeFlags)
			}
			counts = append(counts, object{"flag": key, "variant": "on", "count": 1000},
				object{"flag": key, "variant": "off", "count": 1000})
			user := 60*application + i
			steps = append(steps, "sdk POST /ofrep/v1/evaluate/flags/"+key+" "+encode(object{"context": object{
				"targetingKey": fmt.Sprint("user-", user), "country": countries[user%10], "version": fmt.Sprintf("2.%d.0", user%11)}}))
		}
		return append(steps, "sdk SyncService/ReportUse "+encode(object{
			"environment": "production",
			"status":      object{"client": object{"session": name, "application": name, "instance": name, "sdk": "go"}, "sequence": 1},
			"usage": object{"id": object{"session": name, "sequence": 1},
				"applications": []object{{"application": name, "counts": counts}}},
		}))
	})
}

// doEach runs the steps of each index, several at a time, so that their writes share the waits for the disk.
func (s *site) doEach(count int, steps func(int) []string) error {
	var workers sync.WaitGroup
	failures := make([]error, 8)
	for worker := range failures {
		workers.Go(func() {
			for i := worker; i < count && failures[worker] == nil; i += len(failures) {
				_, failures[worker] = s.doAll("", steps(i)...)
			}
		})
	}
	workers.Wait()
	return errors.Join(failures...)
}

// The following functions write the files that a row needs in a round.

func exportFiles(s *site, _ int) error {
	_, err := s.doAll("", "hoist export -f flags.yaml --force", "hoist export -e dev -f dev.yaml --force")
	return err
}

// editExport returns a function that exports production to edited.json, with another country in the flags whose keys have a prefix.
func editExport(prefix string) func(*site, int) error {
	return func(s *site, round int) error {
		exported, err := s.do("hoist export -o json")
		var content map[string][]object
		if err := cmp.Or(err, json.Unmarshal([]byte(exported), &content)); err != nil {
			return err
		}
		for _, flag := range content["flags"] {
			if strings.HasPrefix(fmt.Sprint(flag["key"]), prefix) {
				rules, _ := flag["rules"].([]any)
				markets, _ := rules[2].(object)
				clauses, _ := markets["if"].([]any)
				clauses[0] = object{"attribute": "country", "operator": "in", "values": []string{countries[round], "SE"}}
			}
		}
		return s.write("edited.json", encode(content))
	}
}

func editDev(s *site, _ int) error {
	return s.apply("dev", s.scale, edit{note: time.Now().Format(time.RFC3339Nano)})
}

func writeSource(s *site, _ int) (err error) {
	filler := strings.Repeat("\ttotal += price(items[i], discount) // adds the item to the cart\n", 99)
	for file := range 100 * s.scale {
		var text strings.Builder
		for i := range 3 {
			fmt.Fprintf(&text, "\tif client.Bool(ctx, %q, false) { run() }\n%s", flagKey(3*file+i), filler)
		}
		err = cmp.Or(err, s.write(fmt.Sprintf("code/p%d/f%d.go", file/20, file), text.String()))
	}
	return err
}

func writeFlagd(s *site, _ int) error {
	flags := object{}
	for i := range flagsPerScale * s.scale {
		flags[flagKey(i)] = object{"state": "ENABLED", "variants": object{"on": true, "off": false}, "defaultVariant": "off",
			"targeting": object{"if": []any{object{"in": []any{object{"var": "country"}, countries[i%8:][:2]}}, "on", "off"}}}
	}
	return s.write("flagd.json", encode(object{"flags": flags}))
}
