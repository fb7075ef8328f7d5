// Package sdkfile defines the file from which SDKs evaluate in offline mode. hoist export --format sdk writes it.
package sdkfile

import (
	"encoding/json"
	"time"
)

// Format is the version of the file format.
const Format = 1

// Application is the name under which an export reads the flags of a server.
const Application = "hoist export"

// File holds the effective definitions of one environment, as stream records carry them: kills and rollouts are applied.
type File struct {
	Format      int               `json:"sdkFormat"`
	Environment string            `json:"environment"`
	Revision    uint64            `json:"revision"`
	ExportedAt  time.Time         `json:"exportedAt"`
	Flags       []json.RawMessage `json:"flags"`
	Segments    []json.RawMessage `json:"segments"`
}
