package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"
)

// job is what an operation has to work on.
type job string

const (
	one job = "one" // an object or a page that is the same at each scale, so the cost must not grow
	all job = "all" // the cost may grow with the scale
)

// maxRounds keeps {i} to one digit.
const maxRounds = 9

// row is one operation. steps and before have one step on each line; see [site.do] and [site.doAll]. In both, {i} is the round, and {odd}
// alternates between false and true. A row depends on no other row.
type row struct {
	name   string // default: steps
	job    job
	steps  string
	before string                 // is not measured
	files  func(*site, int) error // runs first, and is not measured
	limit  time.Duration          // of the CPU time at the large size; default 1 s
}

func (r row) title() string { return cmp.Or(r.name, r.steps) }

// each returns a row for each line.
func each(j job, lines string) (list []row) {
	for line := range strings.Lines(strings.TrimSpace(lines)) {
		list = append(list, row{job: j, steps: strings.TrimSpace(line)})
	}
	return list
}

// inProduction completes the body of each Connect call with the environment.
func inProduction(steps string) string {
	return strings.NewReplacer("{}", `{"environment":"production"}`, ` {"`, ` {"environment":"production","`).Replace(steps)
}

var rows = slices.Concat(reads, webUI, writes, requests, flagFiles, wholeCluster)

var reads = slices.Concat(each(one, `
hoist version
hoist whoami
hoist token list
hoist cluster status
hoist flag get probe-0
hoist flag get probe-3
hoist flag history probe-0
hoist flag usage probe-0
hoist flag schedule list probe-3
hoist eval probe-0 --user user-7 --explain
hoist eval probe-3 --user user-7 --at +30d
hoist eval probe-0 --user user-7 --since 24h
hoist segment get probe
hoist segment history probe
hoist experiment get probe
hoist guard list
hoist promotion list
hoist rollout status probe-2
hoist rollout explain probe-2
hoist rollout history probe-2
hoist rollout explain flag-00001
hoist audit list
hoist audit list --flag probe-0
hoist audit list --user bob
hoist audit list --verb flag.kill
GET /api/v1/config/feature-flags?limit=100
GET /api/v1/config/feature-flags/probe-0
GET /api/v1/config/feature-flags/probe-0/versions
GET /api/v1/config/segments?limit=1&cursor=c2VnbWVudC04
GET /api/v1/config/segments/probe
GET /api/v1/config/schedules?limit=50
GET /api/v1/config/approvals?limit=50
GET /api/v1/config/audit?limit=100
GET /api/v1/config/audit/flags/probe-0
GET /api/v1/rollouts?limit=50
GET /api/v1/experiments?limit=3
GET /api/v1/experiments/probe
GET /api/v1/config/environments?limit=1
GET /api/v1/usage/probe-0`), each(all, `
hoist __complete flag get probe-1
hoist flag list
hoist flag list -o json
hoist flag list --query probe-59
hoist flag stale
hoist flag usage
hoist flag schedule list
hoist flag manifest
hoist segment list
hoist segment get segment-0
hoist segment history segment-0
hoist clients
hoist change list
hoist change list --open
hoist rollout list
hoist rollout list --live
hoist experiment list
hoist env list
hoist member list
hoist eval --user user-7
hoist eval --user user-7 --at +30d
hoist eval --user user-7 --since 24h
hoist promotion diff dev staging
hoist promotion diff staging production
hoist audit list --user admin
hoist audit verify
GET /api/v1/config/segments
GET /api/v1/usage
GET /api/v1/clients
GET /metrics`), []row{
	{name: "OFREP bulk evaluation", job: all, steps: `sdk POST /ofrep/v1/evaluate/flags {"context":{"targetingKey":"user-{i}"}}`},
	{name: "stale flags, as in the web UI and the weekly digest", job: all, steps: inProduction("FlagService/Stale {}")},
	{job: all, steps: "hoist flag refs code", files: writeSource},
	{job: all, steps: "hoist audit export", limit: 6 * time.Second},
	{job: all, steps: "hoist audit export -o csv", limit: 6 * time.Second},
})

// webUI repeats the calls of store.ts and of the screens in web/app/src.
var webUI = []row{
	{name: "web UI: inbox", job: all, steps: "InboxService/Get"},
	{name: "web UI: an environment", job: all, steps: inProduction(`FlagService/List {"pageSize":1000,"includeArchived":true}
RolloutService/List {"live":true}
ScheduleService/List {}`)},
	{name: "web UI: a flag's screen", job: one, steps: inProduction(`FlagService/Get {"key":"probe-0"}
RolloutService/List {"flag":"probe-0"}
UsageService/Get {"key":"probe-0","window":"720h","step":"24h"}
UsageService/Get {"key":"probe-0","window":"24h","step":"30m"}
UsageService/Get {"key":"probe-0","window":"1h","step":"1m"}`)},
	{
		name:  "web UI: search for a customer's key",
		job:   all,
		steps: inProduction(`FlagService/List {"mentions":"USER-7","ignoreCase":true}`),
	},
	{name: "web UI: suggestions of the rule editor", job: all, steps: inProduction(`SegmentService/List {"pageSize":1000}
UsageService/List {"include":["attributes"]}`)},
	{name: "web UI: refresh after a write", job: one, steps: "EnvironmentService/List\n" + `AuditService/List {"newest":true,"limit":1}` +
		inProduction(`
FlagService/Get {"key":"probe-3"}
RolloutService/List {"live":true}
ScheduleService/List {"flag":"probe-3"}`)},
}

func startRollout(flag string) string {
	return "hoist rollout start " + flag + " --hold 24h --no-analysis --controls default"
}

// threeKeys returns the keys of the flags on which a row calls a method.
func threeKeys(method string) []string {
	prefix := strings.ToLower(method)
	return []string{prefix + "-a{i}", prefix + "-b{i}", prefix + "-c{i}"}
}

func createThree(method string) (script string) {
	for _, key := range threeKeys(method) {
		script += "hoist flag create " + key + " --default off\n"
	}
	return script
}

// onThreeFlags returns a bulk action of the web UI, with further fields.
func onThreeFlags(method string, request object) string {
	request["environment"], request["keys"], request["write"] = "production", threeKeys(method), object{"confirmed": true}
	return "FlagService/" + method + " " + encode(request)
}

var writes = slices.Concat(each(one, `
hoist flag create new-{i} --default off
hoist flag set probe-4 --split on=1{i}%
hoist flag set flag-00000 --split on=1{i}%
hoist flag target probe-4 on new-{i}
hoist flag rule add probe-4 --if "plan in p{i}" --then on
hoist flag disable probe-1{i}
hoist flag schedule create probe-1{i} --disable --at +99h --until +199h
hoist segment create new-{i} --include user-1
hoist segment add probe new-{i}
hoist segment add segment-0 new-{i}
POST /api/v1/config/feature-flags/probe-5/toggle {"enabled":{odd}}`), []row{
	{name: "FlagService/Put", job: one, steps: putFlag("production", probe(5, edit{country: "X{i}"}), nil)},
	{job: one, steps: "hoist flag undo probe-6", before: "hoist flag set probe-6 --split on=1{i}%"},
	{job: one, steps: "hoist flag kill kill-{i} --reason test", before: "hoist flag create kill-{i} --default on --enabled"},
	{job: one, steps: "hoist flag unkill probe-7", before: "hoist flag kill probe-7 --reason test"},
	{job: one, steps: "hoist flag archive old-{i} --yes", before: "hoist flag create old-{i} --default off"},
	{job: one, steps: "hoist flag delete gone-{i} --yes", before: "hoist flag create gone-{i} --default off"},
	{
		name:   "FlagService/SetOwner, three flags",
		job:    one,
		steps:  onThreeFlags("SetOwner", object{"owner": "team-x"}),
		before: createThree("SetOwner"),
	},
	{name: "FlagService/SetArchived, three flags", job: one, steps: onThreeFlags("SetArchived", object{"archived": true}),
		before: createThree("SetArchived")},
	{name: "FlagService/Delete, three flags", job: one, steps: onThreeFlags("Delete", object{}), before: createThree("Delete")},
	{name: "FlagService/Kill, three flags", job: one, steps: onThreeFlags("Kill", object{"reason": "test", "skipUnkillable": true}),
		before: createThree("Kill")},
	{name: "hoist rollout start", job: one, steps: startRollout("probe-2{i}")},
	{job: one, steps: "hoist rollout promote probe-3{i}", before: startRollout("probe-3{i}")},
	{job: one, steps: "hoist rollout abort probe-4{i} --reason test", before: startRollout("probe-4{i}")},
	{job: all, steps: "hoist env revert --at {id} --yes", before: putFlag("production", probe(8, edit{country: "X{i}"}), nil) + "\n" +
		putFlag("production", probe(8, edit{}), nil)},
})

// proposeEdit returns the step that opens a change request for a flag, with further write options.
func proposeEdit(flag int, country string, write object) string {
	write["changeTitle"] = "Probe"
	return putFlag("production", probe(flag, edit{country: country + "{i}"}), write)
}

const (
	promote         = `POST /api/v1/config/promotions {"sourceEnvironment":"dev","targetEnvironment":"staging",`
	promoteAll      = promote + `"promotionType":"FULL"}`
	promoteProbe    = promote + `"promotionType":"SELECTIVE","flagIds":["probe-55"]}`
	editProbeInDev  = "hoist flag target -e dev probe-55 on "
	validateRequest = "\nPOST /api/v1/config/promotions/{id}/validate {}"
)

// planLaunch schedules a change request that enables a new flag for more users.
func planLaunch(flag string) string {
	return "hoist flag create " + flag + " --split on=10%,off=90% --enabled\n" +
		"hoist flag set " + flag + " --split on=50%,off=50% --change Launch --start-at +99h -o json\n" + approveRequest
}

// planRamp schedules direct writes that raise the percentage of a new flag every hour.
func planRamp(flag string, steps int) string {
	script := "hoist flag create " + flag + " --split on=1%,off=99% --enabled"
	for step := range steps {
		script += fmt.Sprintf("\nhoist flag set %s --split on=%d%%,off=%d%% --start-at +%dh", flag, 2+step, 98-step, 99+step)
	}
	return script
}

var requests = []row{
	{job: one, steps: "hoist flag set probe-50 --split on=1{i}% --change Probe"},
	// These two also check the plans of the environment.
	{job: all, steps: "hoist change get {id}", before: proposeEdit(51, "A", object{})},
	{name: "hoist change approve", job: all, steps: "approver hoist change approve {id}", before: proposeEdit(52, "A", object{})},
	{name: "hoist change approve, which applies it", job: one, steps: "approver hoist change approve {id}",
		before: proposeEdit(53, "A", object{"autoApply": true})},
	{job: one, steps: "hoist change apply {id}", before: proposeEdit(54, "A", object{}) + "\n" + approveRequest},
	{name: "hoist flag disable, which holds a launch", job: one, steps: "hoist flag disable held-{i}", before: planLaunch("held-{i}")},
	{job: one, steps: "hoist flag schedule resume {id} --yes",
		before: planLaunch("resumed-{i}") + "\nhoist flag disable resumed-{i}"},
	{job: one, steps: "hoist change resume {id} --yes", before: planLaunch("again-{i}") + "\nhoist flag disable again-{i}"},
	{job: one, steps: "hoist flag enable enabled-{i} --resume", before: planLaunch("enabled-{i}") + "\nhoist flag disable enabled-{i}"},
	{job: one, steps: "hoist flag unkill unkilled-{i} --resume",
		before: planLaunch("unkilled-{i}") + "\nhoist flag kill unkilled-{i} --reason test"},
	{job: one, steps: "hoist flag rule remove tidy-{i} 1 --keep-plans",
		before: planLaunch("tidy-{i}") + "\n" + `hoist flag rule add tidy-{i} --if "plan in pro" --then on`},
	{name: "hoist flag set, which cuts a schedule", job: one, steps: "hoist flag set cut-{i} --split on=5%,off=95%",
		before: "hoist flag create cut-{i} --split on=10%,off=90% --enabled\nhoist flag schedule create cut-{i} --percentage 50 --at +99h"},
	{name: "hoist flag kill, which holds a launch", job: one, steps: "hoist flag kill stopped-{i} --reason test",
		before: planLaunch("stopped-{i}")},
	{name: "hoist flag set, with 10 scheduled requests", job: one, steps: "hoist flag set ramp-{i} --description edited",
		before: planRamp("ramp-{i}", 10)},
	{job: one, steps: "hoist promotion create --from dev --to staging --flag probe-55", before: editProbeInDev + "created-{i}"},
	{job: one, steps: "hoist promotion validate {id}", before: editProbeInDev + "validated-{i}\n" + promoteProbe},
	{job: one, steps: "hoist promotion execute {id}", before: editProbeInDev + "executed-{i}\n" + promoteProbe + validateRequest},
	{name: "hoist promotion validate, every flag", job: all, steps: "hoist promotion validate {id} --timeout 5m", files: editDev,
		before: promoteAll, limit: mergeLimit},
	{name: "hoist promotion execute, every flag", job: all, steps: "hoist promotion execute {id} --timeout 5m", files: editDev,
		before: promoteAll + "\nhoist promotion validate {id} --timeout 5m", limit: mergeLimit},
}

// The limits of the operations that take over 1 s.
const (
	yamlLimit  = 2 * time.Second // for each pass of the YAML library over all flags
	mergeLimit = 4 * time.Second // for merging every flag with its history
)

// mergeDeclared returns the call with which the Terraform provider plans an edit of a flag.
func mergeDeclared(base, edited object) string {
	return "ManifestService/Merge " +
		encode(object{"environment": "production", "object": "flag", "base": []byte(encode(base)), "definition": []byte(encode(edited))})
}

// proposeFile opens a change request for the edits of a file, which replaces the earlier one.
const proposeFile = "hoist apply -f edited.json --change Files --auto-apply --supersede"

var flagFiles = slices.Concat(each(all, `
hoist export -o json
hoist export --format sdk`), []row{
	{job: all, steps: "hoist export", limit: yamlLimit},
	{job: all, steps: "hoist export -f folder", before: "hoist export -f folder/flags.yaml --force", limit: 2 * yamlLimit,
		files: func(s *site, _ int) error { return s.write("folder/flags.yaml", "") }},
	{job: all, steps: "hoist export -f drift --drift", limit: 2 * yamlLimit,
		before: "hoist export -f drift/flags.yaml --force\nhoist flag target probe-57 on drift-{i}",
		files:  func(s *site, _ int) error { return s.write("drift/flags.yaml", "") }},
	{name: "ManifestService/Merge", job: one, steps: mergeDeclared(probe(58, edit{}), probe(58, edit{country: "SE"}))},
	{job: all, steps: "hoist validate flags.yaml", files: exportFiles, limit: yamlLimit},
	{name: "hoist diff, YAML without differences", job: all, steps: "hoist diff -f dev.yaml -e dev", files: exportFiles, limit: yamlLimit},
	{name: "hoist apply, YAML without differences", job: all, steps: "hoist apply -f dev.yaml -e dev", files: exportFiles,
		limit: yamlLimit},
	{name: "hoist diff, one flag", job: all, steps: "hoist diff -f edited.json", files: editExport("probe-56")},
	{name: "hoist diff --impact, one flag", job: all, steps: "hoist diff -f edited.json --impact", files: editExport("probe-56")},
	{name: "hoist apply, one flag", job: all, steps: "hoist apply -f edited.json", files: editExport("probe-56")},
	{name: "hoist apply --supersede, one flag", job: all, steps: proposeFile, before: proposeFile, files: editExport("probe-59")},
	{name: "hoist diff, every flag", job: all, steps: "hoist diff -f edited.json --timeout 5m", files: editExport("flag-"),
		limit: mergeLimit},
	{name: "hoist diff --impact, every flag", job: all, steps: "hoist diff -f edited.json --impact --timeout 5m",
		files: editExport("flag-"), limit: mergeLimit},
	{name: "hoist apply, new environment", job: all, steps: "hoist apply -f all.json -e copy-{i}", before: "hoist env create copy-{i}"},
	{job: all, steps: "hoist import --from flagd flagd.json --dialect v3 -e import-{i}", files: writeFlagd,
		before: "hoist env create import-{i}"},
	{job: all, steps: "hoist env delete gone-{i} --yes", before: "hoist env create gone-{i}\nhoist apply -f all.json -e gone-{i}"},
})

var wholeCluster = []row{
	{job: all, steps: "hoist cluster backup backup-{i}", limit: 2 * time.Second},
	{job: all, steps: "hoist cluster restore restored-{i} --yes", before: "hoist cluster backup restored-{i}",
		limit: 8 * time.Second},
	{name: "hoist cluster restore, which keeps a cut and its hold", job: all, steps: "hoist cluster restore uncut-{i} --yes",
		before: planLaunch("kept-{i}") + "\nhoist cluster backup uncut-{i}\nhoist flag set kept-{i} --split on=5%,off=95%",
		limit:  8 * time.Second},
}
