package impact

import (
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/bridge"
	"github.com/hoistflags/hoist/transport/bridge/flagd"
	"github.com/hoistflags/hoist/transport/bridge/unleash"
	"github.com/hoistflags/hoist/transport/internal/clients"
)

// keepTranslations is how long the translations of an environment are kept after its last check.
const keepTranslations = time.Hour

var translations = map[string]bridge.Protocol{clients.Unleash: unleash.Protocol, clients.Flagd: flagd.Protocol}

// catalogs previews the documents of flagd and Unleash clients. It keeps translations of its own, because a kill must never wait for the
// lock of the served catalog while a write is checked. The zero value is ready to use.
type catalogs struct {
	mu     sync.Mutex // not held during a translation
	recent map[catalogID]recentDocument
}

type catalogID struct {
	scope    model.Scope
	protocol string
}

type recentDocument struct {
	document *bridge.Document
	usedAt   time.Time
}

// omittedFlags explains, by key, each written flag that the document omits after a write, and each other flag that it newly omits.
func (c *catalogs) omittedFlags(id catalogID, write *changes, written map[string]bool) map[string]string {
	protocol := translations[id.protocol]
	before := c.preview(id, write.before)
	reasons := map[string]string{}
	for key, reason := range protocol.Preview(write.after, before).Omissions {
		switch {
		case before.Omits(key) && !written[key]:
		case reason != "":
			reasons[key] = fmt.Sprintf("it cannot be translated for %s clients, so they use the default in their code (%.300s)",
				id.protocol, reason)
		default:
			reasons[key] = fmt.Sprintf("all flags together exceed the %g MiB that %s clients accept, so the largest are omitted and those "+
				"clients use the default in their code; shorten the largest segments, or move the clients to an SDK",
				float64(protocol.Capacity)/(1<<20), id.protocol)
		}
	}
	return reasons
}

// preview returns the document of a committed snapshot, and keeps it. That of a dry run must not be kept, because a later write reuses its
// revision for other content.
func (c *catalogs) preview(id catalogID, s *evaluator.Snapshot) *bridge.Document {
	c.mu.Lock()
	previous := c.recent[id].document
	c.mu.Unlock()
	document := translations[id.protocol].Preview(s, previous)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.recent == nil {
		c.recent = map[catalogID]recentDocument{}
	}
	maps.DeleteFunc(c.recent, func(_ catalogID, r recentDocument) bool { return time.Since(r.usedAt) > keepTranslations })
	c.recent[id] = recentDocument{document, time.Now()}
	return document
}

// mayExceedSizeLimit reports whether a write can push any flag out of a document. It only saves a query of the cluster, for environments
// that are several hundred times smaller than the lowest limit and have no references, which a translation writes out.
func (c *changes) mayExceedSizeLimit() bool {
	const maxFlags, maxBytes = 100, 8 << 10
	if len(c.flags) == 0 && !c.editsMembers {
		return false
	}
	if c.after.Len() > maxFlags {
		return true
	}
	size := 0
	for _, f := range c.after.Flags() {
		if size += len(f.Record()); size > maxBytes || len(f.References().Flags)+len(f.References().Segments) > 0 {
			return true
		}
	}
	return false
}
