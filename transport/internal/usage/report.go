package usage

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"unicode"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
)

// Limits for names from clients, in bytes.
const (
	maxName       = 128 // of an application or attribute
	maxUnknownKey = 256
)

// unnamed is the application of a client that sends no name and has no token.
const unnamed = "(unnamed)"

// maxReportedUnknownKeys is the number of unknown keys at which a sender starts to drop them.
const maxReportedUnknownKeys = 100

var attributeTypes = []string{"boolean", "list", "number", "object", "string"}

// flagLookup returns the creation revision of a flag, and reports whether the flag exists.
type flagLookup func(key string) (created uint64, ok bool)

// addReport counts one application's usage at a time within the block. A count for a flag that does not exist, which a stale subscriber
// can send, goes to the unknown keys.
func (b *block) addReport(u *hoistv1.ApplicationUsage, flags flagLookup, at int64) {
	a := Application{cmp.Or(printable(u.GetApplication(), maxName), unnamed), u.GetClientToken()}
	countUnknown := func(key string, n uint64) {
		b.count(recordKey{kind: kindUnknown, name: printable(key, maxUnknownKey)}, a, "", n, at)
	}
	for _, c := range u.GetCounts() {
		name := c.GetVariant()
		if name != "" && !evaluator.ValidKey(name) {
			name = other
		}
		if c.GetFlag() == bulkKey {
			b.count(recordKey{kind: kindBulk, name: bulkKey}, a, name, c.GetCount(), at)
		} else if created, ok := flags(c.GetFlag()); ok {
			b.count(recordKey{kindFlag, c.GetFlag(), created}, a, name, c.GetCount(), at)
		} else {
			countUnknown(c.GetFlag(), c.GetCount())
		}
	}
	for _, key := range u.GetFlagsWithErrorReports() {
		if _, ok := flags(key); ok {
			b.count(errorReportsKey(key), a, "", 0, at)
		}
	}
	for _, c := range u.GetUnknownKeys() {
		countUnknown(c.GetKey(), c.GetCount())
	}
	for _, attribute := range u.GetAttributes() {
		for _, name := range attribute.GetTypes() {
			if !slices.Contains(attributeTypes, name) { // from a later release
				b.truncated[kindAttribute] = true
				continue
			}
			b.count(recordKey{kind: kindAttribute, name: printable(attribute.GetName(), maxName)}, a, name, 0, at)
		}
	}
	b.truncated[kindAttribute] = b.truncated[kindAttribute] || u.GetAttributesTruncated()
	if u.GetDroppedEvaluations() > 0 {
		// The report does not specify which limit it reached. Anyone with a client token can reach the one for unknown keys, which must not
		// cast doubt on the counts of flags.
		if a.ClientToken || len(u.GetUnknownKeys()) >= maxReportedUnknownKeys {
			b.truncated[kindUnknown] = true
		} else {
			b.truncated[kindFlag] = true
		}
	}
}

// StoredName returns the name under which the usage of an application is stored. It is not empty, and is safe to display.
func StoredName(application string) string {
	return cmp.Or(printable(EscapeName(application), maxName), unnamed)
}

// printable returns text as valid UTF-8 of at most limit bytes. It replaces the characters that could inject terminal commands, break a
// line or reorder the surrounding text.
func printable(text string, limit int) string {
	text = strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' && unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control) {
			return unicode.ReplacementChar
		}
		return r
	}, text[:min(len(text), limit)])
	if len(text) > limit {
		return strings.ToValidUTF8(text[:limit], "")
	}
	return text
}

// Uncounted returns the usage of a subscriber that reports only which flags it evaluated and whether it read all of them.
func Uncounted(application string, flags []string, whole bool) *hoistv1.ApplicationUsage {
	u := &hoistv1.ApplicationUsage{Application: application}
	for _, key := range flags {
		u.Counts = append(u.Counts, &hoistv1.VariantCount{Flag: key})
	}
	if whole {
		u.Counts = append(u.Counts, &hoistv1.VariantCount{Flag: bulkKey, Variant: variantSubscription})
	}
	return u
}

// Sink receives the usage of a server or an edge. Store and Relay implement it.
type Sink interface {
	// Meter returns the meter of an environment.
	Meter(scope model.Scope) *Meter
	// Forget frees the meter of a deleted environment.
	Forget(scope model.Scope)
	// Accept counts a batch, unless it has been counted before. A batch without an ID is always counted. After an error the sender must
	// retry.
	Accept(ctx context.Context, scope model.Scope, batch *hoistv1.UsageBatch) error
}

// retryLater returns the error for a batch that the sender must keep.
func retryLater(reason string) error {
	return &model.Error{Kind: apierror.KindNotReady, Op: "report usage", Detail: reason + "; send the batch again"}
}
