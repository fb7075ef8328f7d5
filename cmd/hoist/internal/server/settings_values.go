package server

import (
	"math"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	"github.com/hoistflags/hoist/internal/admission/quota"
)

// diskSizes holds disk_reserve and disk_ballast in bytes. As in cluster.Config, a negative ballast means none.
type diskSizes struct{ reserve, ballast int64 }

func (s *settings) sizes() (d diskSizes, err error) {
	d.reserve, err = parseSize("disk_reserve", s.DiskReserve)
	if err != nil {
		return d, err
	}
	d.ballast, err = parseSize("disk_ballast", s.DiskBallast)
	if err != nil {
		return d, err
	}
	if d.reserve == 0 {
		return d, failure.New("--disk-reserve 1MiB",
			"disk_reserve must be above 0: a server cannot recover by itself from a completely full disk")
	}
	if d.ballast == 0 {
		d.ballast = -1 // 0 would select the default
	}
	return d, nil
}

// stateQuota parses state_quota. It returns the zero value if the setting is empty.
func (s *settings) stateQuota() (quota.Quota, error) {
	switch s.StateQuota {
	case "":
		return quota.Quota{}, nil
	case "unlimited":
		return quota.Quota{Source: quota.FromSetting}, nil
	}
	bytes, err := parseSize("state_quota", s.StateQuota)
	if err == nil && bytes < 1<<20 {
		err = failure.New("--state-quota 300MiB", "invalid state_quota %q: expected unlimited, or a size of at least 1MiB", s.StateQuota)
	}
	return quota.Quota{Bytes: bytes, Source: quota.FromSetting}, err
}

// parseDuration parses a duration setting, such as 90s or 7d.
func parseDuration(key, text string) (time.Duration, error) {
	d, err := duration.Parse(text)
	if err != nil || d < 0 {
		return 0, failure.New("--"+option{key: key}.flag()+" 24h",
			"invalid %s %q: expected a number and a unit, such as 90s, 24h or 7d", key, text)
	}
	return d, nil
}

// archiveRetention parses archive_retention. It returns 0 for unlimited.
func (s *settings) archiveRetention() (time.Duration, error) {
	if s.ArchiveRetention == "" || s.ArchiveRetention == "unlimited" {
		return 0, nil
	}
	d, err := duration.Parse(s.ArchiveRetention)
	if err != nil || d < 0 {
		return 0, failure.New("--archive-retention 400d",
			"invalid archive_retention %q: expected unlimited, or a number and a unit such as 400d or 72h", s.ArchiveRetention)
	}
	return d, nil
}

// parseSize parses a size in bytes, such as 64MiB, 1.5GiB or 4096.
func parseSize(key, text string) (int64, error) {
	size, err := humanize.ParseBytes(text)
	if err != nil || size > math.MaxInt64 || strings.Contains(text, ",") { // ParseBytes would read 1,5GiB as 15GiB
		return 0, failure.New("--"+option{key: key}.flag()+" 64MiB",
			"invalid %s %q: expected a size below 8EiB, such as 64MiB or 1.5GiB", key, text)
	}
	return int64(size), nil
}

// dialVia parses the SERVER=OTHER pairs into a map from a server's address to the address to dial instead.
func (s *settings) dialVia() (map[string]string, error) {
	pairs := map[string]string{}
	for _, text := range s.DialVia {
		member, other, ok := strings.Cut(text, "=")
		if !ok || member == "" || other == "" {
			return nil, failure.New("--dial-via 10.0.0.2:7701=192.0.2.2:7701", "invalid dial_via %q: expected SERVER=OTHER", text)
		}
		pairs[member] = other
	}
	return pairs, nil
}
