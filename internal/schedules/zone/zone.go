// Package zone embeds the time zone database, so that all servers and CLIs of a release interpret local times identically, regardless of
// the host's database.
package zone

import (
	"archive/zip"
	"bytes"
	_ "embed"
	"fmt"
	"io/fs"
	"sync"
	"time"
)

// data is the time zone database that ships with Go. Regenerate it after a toolchain upgrade.
//
//go:generate sh -c "cp \"$(go env GOROOT)/lib/time/zoneinfo.zip\" zoneinfo.zip"
//go:embed zoneinfo.zip
var data []byte

var files = sync.OnceValues(func() (*zip.Reader, error) { return zip.NewReader(bytes.NewReader(data), int64(len(data))) })

// Load returns the time zone with an IANA name, or UTC for an empty name. Unlike time.LoadLocation it prefers the embedded database, and
// uses the host's only for zones that the embedded one lacks.
func Load(name string) (*time.Location, error) {
	if name == "" || name == "UTC" {
		return time.UTC, nil
	}
	known, err := files()
	if err != nil {
		return nil, fmt.Errorf("read the embedded time zone database: %w", err)
	}
	if rules, err := fs.ReadFile(known, name); err == nil {
		return time.LoadLocationFromTZData(name, rules)
	}
	location, err := time.LoadLocation(name)
	if err != nil || name == "Local" {
		return nil, fmt.Errorf("invalid time zone %q: expected an IANA name such as Europe/Berlin or UTC", name)
	}
	return location, nil
}
