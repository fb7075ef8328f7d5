package server

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"path"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/cluster"
)

// profileAuto is the value of the setting profile that selects the timeouts by the CPU quota.
const profileAuto = "auto"

// resolveProfile returns the timeout profile for a setting. root is the root of the file system.
//
// The kernel suspends a process that has used up its CPU quota for the rest of each 100 ms period. Below one core, a busy leader is
// suspended for most of its LAN lease of 150 ms, and steps down.
func resolveProfile(setting string, root fs.FS, log *slog.Logger) cluster.Profile {
	if setting != profileAuto {
		return cluster.Profile(setting)
	}
	cores, err := cpuQuota(root)
	if err != nil {
		log.Warn("cannot read the cgroup CPU quota; set profile to wan if it is below one core", "error", err)
	} else if cores < 1 {
		log.Info("using the wan timeout profile, because the CPU quota is below one core", "cores", cores)
		return cluster.ProfileWAN
	}
	return cluster.ProfileLAN
}

// cpuQuota returns the lowest CPU quota of this process's cgroup and its ancestors in cores, or +Inf if there is none. The Go runtime reads
// the quota too, but rounds it up to two cores.
func cpuQuota(root fs.FS) (float64, error) {
	lowest := math.Inf(1)
	groups, err := fs.ReadFile(root, "proc/self/cgroup")
	if errors.Is(err, fs.ErrNotExist) {
		return lowest, nil
	}
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(groups)) {
		_, line, _ = strings.Cut(strings.TrimSpace(line), ":") // ID:CONTROLLERS:PATH
		controllers, group, _ := strings.Cut(line, ":")
		mount, files := "sys/fs/cgroup", []string{"cpu.max"}
		if slices.Contains(strings.Split(controllers, ","), "cpu") { // cgroup v1
			mount, files = "sys/fs/cgroup/cpu", []string{"cpu.cfs_quota_us", "cpu.cfs_period_us"}
		} else if controllers != "" {
			continue
		}
		// A container may have its own cgroup mounted at the top, so the lower directories need not exist.
		for group = path.Clean("/" + group); ; group = path.Dir(group) {
			cores, err := readQuota(root, path.Join(mount, group), files)
			if err != nil {
				return 0, err
			}
			if lowest = min(lowest, cores); group == "/" {
				break
			}
		}
	}
	return lowest, nil
}

// readQuota returns the quota of one cgroup in cores, or +Inf. The files together hold the quota and the period.
func readQuota(root fs.FS, dir string, files []string) (float64, error) {
	text := ""
	for _, name := range files {
		data, err := fs.ReadFile(root, path.Join(dir, name))
		if errors.Is(err, fs.ErrNotExist) {
			return math.Inf(1), nil
		}
		if err != nil {
			return 0, err
		}
		text += strings.TrimSpace(string(data)) + " "
	}
	if strings.HasPrefix(text, "max ") || strings.HasPrefix(text, "-1 ") {
		return math.Inf(1), nil
	}
	var quota, period float64
	if _, err := fmt.Sscan(text, &quota, &period); err != nil || quota <= 0 || period <= 0 {
		return 0, fmt.Errorf("invalid CPU quota %q in /%s: expected a quota and a period", strings.TrimSpace(text), dir)
	}
	return quota / period, nil
}
