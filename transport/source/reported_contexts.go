package source

import (
	"time"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

const (
	maxReportedContexts = 2000            // per batch
	maxReportAge        = 5 * time.Minute // the contexts of an older batch would outlive contextTTL noticeably
	// maxForwardedBytes limits the contexts that an edge adds to one batch, from each of its two lists.
	maxForwardedBytes = 128 << 10
)

// AddReported records the sampled contexts in a batch from an SDK or edge. clientToken reports whether the sender used a client token.
// Adding a batch again is harmless.
func (r *RecentContexts) AddReported(batch *hoistv1.UsageBatch, clientToken bool) {
	if r == nil || batch.GetAgeMs() > maxReportAge.Milliseconds() {
		return
	}
	remaining := maxReportedContexts
	for _, u := range batch.GetApplications() {
		from := Origin{u.GetApplication(), clientToken || u.GetClientToken()}
		contexts := u.GetSampledContexts()
		contexts = contexts[:min(len(contexts), remaining)]
		remaining -= len(contexts)
		for _, text := range contexts {
			r.listOf(from).addJSON(from, text)
		}
	}
}

func (l *contextList) addJSON(from Origin, text []byte) {
	var c evaluator.Context
	valid := len(text) <= maxContextBytes && evaluator.ParseContext(text, &c) == nil
	l.mu.Lock()
	defer l.mu.Unlock()
	if valid {
		l.remember(from, &c)
	} else {
		l.skippedAt = time.Now()
	}
}

// TakeForUpstream removes all contexts from an edge, and returns the most recent of them for its next batch.
func (r *RecentContexts) TakeForUpstream() (reports []*hoistv1.ApplicationUsage) {
	byOrigin := map[Origin]*hoistv1.ApplicationUsage{}
	for _, l := range r.lists() {
		l.mu.Lock()
		for size := 0; l.last.Len() > 0; {
			c := l.forget(l.last.Back())
			if size += c.size(); size > maxForwardedBytes {
				continue
			}
			u := byOrigin[c.Origin]
			if u == nil {
				u = &hoistv1.ApplicationUsage{Application: c.Application, ClientToken: c.ClientToken}
				byOrigin[c.Origin], reports = u, append(reports, u)
			}
			u.SampledContexts = append(u.SampledContexts, c.JSON)
		}
		l.mu.Unlock()
	}
	return reports
}
