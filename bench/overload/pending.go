package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/bench/internal/harness"
)

// This file measures what pending changes cost: writes that have nothing to do with them, and forecasts.

const (
	cronSchedules, scheduledRequests = 600, 100
	forecastFlags                    = 1000
	sampleCPU                        = 300 * time.Millisecond // the kernel counts CPU time in steps of 10 ms, so cheap work is repeated
)

func (b *benchmark) measurePending() ([]row, error) {
	what := fmt.Sprintf("%d cron schedules and %d scheduled requests", cronSchedules, scheduledRequests)
	return b.compareWrites(what, b.binaries[:], (*cluster).preparePending)
}

// measureEndDates measures only the checkout, with and without end dates.
func (b *benchmark) measureEndDates() ([]row, error) {
	return b.compareWrites(
		"10,000 end dates",
		b.binaries[:1],
		(*cluster).prepareTrials,
		measuredWrite{"a dated flag's kill and unkill", 3.5,
			func(c *cluster) error {
				request := object{"environment": probeEnvironment, "key": "flag-0"}
				_, killErr := c.call("FlagService/Kill", request)
				_, unkillErr := c.call("FlagService/Unkill", request)
				return errors.Join(killErr, unkillErr)
			}},
	)
}

// prepareTrials creates 1,000 flags with 10 targets each. With dated set, each target ends on another day.
func (c *cluster) prepareTrials(dated bool) error {
	var keys []string
	until := map[string]string{}
	for i := range 10 {
		if keys = append(keys, fmt.Sprint("customer-", i)); dated {
			until[keys[i]] = daysAhead(10 + i)
		}
	}
	clause := object{"attribute": "targetingKey", "operator": "in", "values": keys}
	flags := newFlags(1000, clause)
	for _, flag := range flags {
		flag["rules"], flag["until"] = []object{{"id": "targets-on", "if": []object{clause}, "then": "on"}}, until
	}
	return c.applyContent(object{"flags": flags})
}

// measuredWrite makes two writes, of which the second undoes the first.
type measuredWrite struct {
	name     string
	maxRatio float64 // of the CPU time with and without pending changes
	run      func(*cluster) error
}

// compareWrites compares the writes of two environments with the same flags, of which only one has pending changes. They are on
// different servers, because a write also checks the other environments of its tenant.
func (b *benchmark) compareWrites(
	pending string, binaries []string, prepare func(*cluster, bool) error, more ...measuredWrite,
) ([]row, error) {
	where := " beside " + pending + ", over one without them"
	writes := append([]measuredWrite{{"an unrelated write", 2, (*cluster).editProbe}, {"a kill", 2, (*cluster).killAndUnkill}}, more...)
	rows := make([]row, len(writes))
	for binary, path := range binaries {
		err := withCluster(path, 1, func(busy *cluster) error {
			return withCluster(path, 1, func(idle *cluster) error {
				if err := errors.Join(prepare(busy, true), prepare(idle, false)); err != nil {
					return err
				}
				for i, w := range writes {
					samples, err := interleave(b.rounds,
						func(side int) (float64, error) { return []*cluster{busy, idle}[side].cpuPerRun(w.run) })
					if err != nil {
						return err
					}
					with, without := harness.Median(samples[0])/2, harness.Median(samples[1])/2 // a run makes two writes
					rows[i].figures[binary] = fmt.Sprintf("%.1f × (%.2f ms, %.2f ms)", with/without, 1000*with, 1000*without)
					if binary == 0 {
						rows[i].what, rows[i].limit = "CPU time of "+w.name+where, fmt.Sprintf("at most %g ×", w.maxRatio)
						rows[i].met = with <= w.maxRatio*without
					}
				}
				return nil
			})
		})
		if err != nil {
			return nil, err
		}
	}
	return rows, nil
}

// preparePending creates flags beside probeFlag. With pending set, each gets a cron schedule or a scheduled request.
func (c *cluster) preparePending(pending bool) error {
	if err := c.applyFlags(cronSchedules+scheduledRequests, false); err != nil || !pending {
		return err
	}
	if _, err := c.run("env", "policy", "-e", probeEnvironment, "--approvals", "0"); err != nil {
		return err
	}
	month := time.Now().AddDate(0, 6, 0) // nothing is due during the measurement
	for i := range cronSchedules + scheduledRequests {
		key := fmt.Sprint("flag-", i)
		method, request := "ScheduleService/Create", object{"schedule": object{"environment": probeEnvironment, "flag": key,
			"action": "DISABLE", "cron": fmt.Sprintf("%d 9 * %d *", i%60, month.Month())}}
		if i >= cronSchedules {
			method, request = "FlagService/SetEnabled", object{"environment": probeEnvironment, "key": key,
				"write": object{"changeTitle": key, "startAt": month.Format(time.RFC3339)}}
		}
		if _, err := c.call(method, request); err != nil {
			return err
		}
	}
	listed, err := c.call("ChangeService/List", object{"environment": probeEnvironment})
	if count := strings.Count(listed, `"SCHEDULED"`); err == nil && count < scheduledRequests {
		err = fmt.Errorf("%d of %d requests are scheduled", count, scheduledRequests)
	}
	return err
}

// applyFlags creates flags in probeEnvironment. With scheduled set, each has a schedule with two levels in the next month.
func (c *cluster) applyFlags(count int, scheduled bool) error {
	content := object{"flags": newFlags(count, object{"attribute": "plan", "operator": "in", "values": []string{"pro"}})}
	if scheduled {
		var schedules []object
		for i := range count {
			schedules = append(schedules, object{"flag": fmt.Sprint("flag-", i), "variant": "on", "base": "off",
				"levels": []object{{"at": daysAhead(10), "weight": 10_000}, {"at": daysAhead(20), "weight": 100_000}}})
		}
		content["schedules"] = schedules
	}
	return c.applyContent(content)
}

func (c *cluster) applyContent(content object) error {
	file, err := c.writeFile("flags", content)
	if err == nil {
		_, err = c.run("apply", file, "-e", probeEnvironment, "--timeout", "2m")
	}
	return err
}

func daysAhead(days int) string { return time.Now().UTC().AddDate(0, 0, days).Format(time.RFC3339) }

// editProbe disables and enables probeFlag.
func (c *cluster) editProbe() error {
	for _, enabled := range []bool{false, true} {
		request := object{"environment": probeEnvironment, "key": probeFlag, "enabled": enabled}
		if _, err := c.call("FlagService/SetEnabled", request); err != nil {
			return err
		}
	}
	return nil
}

func (c *cluster) killAndUnkill() error {
	return errors.Join(c.toggleKill(time.Minute, c.servers[0]), c.toggleKill(time.Minute, c.servers[0]))
}

// call calls a method of the API on the first server, such as "FlagService/Kill".
func (c *cluster) call(method string, request object) (string, error) {
	body, err := json.Marshal(request)
	if err != nil {
		return "", err
	}
	return c.request(5*time.Minute, http.MethodPost, c.servers[0], "/hoist.v1."+method, string(body))
}

// cpuPerRun repeats work until the first server has used sampleCPU, and returns its CPU time per run in seconds.
func (c *cluster) cpuPerRun(work func(*cluster) error) (float64, error) {
	pid := c.servers[0].process.Pid()
	start, err := cpuTime(pid)
	now, runs := start, 0
	for ; err == nil && now-start < sampleCPU; runs++ {
		if err = work(c); err == nil {
			now, err = cpuTime(pid)
		}
	}
	return (now - start).Seconds() / float64(max(runs, 1)), err
}

// forecastCost describes a forecast of all flags.
type forecastCost struct {
	seconds float64 // CPU time of the server
	mib     float64 // by which the server's resident memory rose, at its peak
}

// measureForecast forecasts flags that have a schedule each. Only the checkout gets ten times the flags.
func (b *benchmark) measureForecast() ([]row, error) {
	const maxRatio, maxGrowth = 1.5, 15
	own, ownErr := measureForecastOf(b.binaries[0], forecastFlags)
	baseline, baselineErr := measureForecastOf(b.binaries[1], forecastFlags)
	large, largeErr := measureForecastOf(b.binaries[0], 10*forecastFlags)
	if err := errors.Join(ownErr, baselineErr, largeErr); err != nil {
		return nil, err
	}
	compare := func(what, format string, own, baseline float64) row {
		return row{what: what + " of a forecast for 1,000 flags with a schedule each", met: own <= maxRatio*baseline,
			figures: [2]string{fmt.Sprintf(format, own), fmt.Sprintf(format, baseline)},
			limit:   fmt.Sprintf("at most %g ×; is %.2f ×", maxRatio, own/baseline)}
	}
	growth := func(what, format string, small, large float64) row {
		return row{
			what:    what + " of a forecast for ten times as many",
			limit:   fmt.Sprintf("at most %d ×", maxGrowth),
			met:     large <= maxGrowth*small,
			figures: [2]string{fmt.Sprintf("%.0f × ("+format+")", large/small, large), "-"},
		}
	}
	return []row{
		compare("CPU time", "%.2f s", own.seconds, baseline.seconds), growth("CPU time", "%.2f s", own.seconds, large.seconds),
		compare("added peak memory", "%.0f MiB", own.mib, baseline.mib), growth("added peak memory", "%.0f MiB", own.mib, large.mib),
	}, nil
}

func measureForecastOf(binary string, flags int) (cost forecastCost, err error) {
	err = withCluster(binary, 1, func(c *cluster) error {
		if err := c.applyFlags(flags, true); err != nil {
			return err
		}
		pid := c.servers[0].process.Pid()
		time.Sleep(6 * time.Second) // an idle server returns the memory of the apply to the system
		resetErr := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte("5"), 0)
		before, err := peakMemory(pid)
		if err := errors.Join(resetErr, err); err != nil {
			return err
		}
		cost.seconds, err = c.cpuPerRun(func(c *cluster) error {
			response, err := c.call("HistoryService/EvaluateAt", object{"environment": probeEnvironment, "at": daysAhead(30),
				"context": object{"targetingKey": "user-7"}})
			if count := strings.Count(response, `"cause"`); err == nil && count != flags {
				return fmt.Errorf("the forecast has the pending changes of %d of %d flags", count, flags)
			}
			return err
		})
		after, peakErr := peakMemory(pid)
		cost.mib = max(after-before, 1)
		return errors.Join(err, peakErr)
	})
	return cost, err
}

// peakMemory returns the peak resident memory of a process in MiB.
func peakMemory(pid int) (float64, error) {
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	number, _, _ := strings.Cut(strings.TrimSpace(rest), " ")
	kib, err := strconv.ParseFloat(number, 64)
	return kib / 1024, err
}
