package ofrep

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/source"
)

// configWait is how long a bulk request waits for the revision announced by an event.
const configWait = 5 * time.Second

// serveBulk evaluates all flags of the environment. It computes the ETag before evaluating, because most clients poll and can get a 304 for
// the cost of one hash.
func (hd *Handler) serveBulk(w http.ResponseWriter, r *http.Request, v caller) {
	j := hd.jobs.Get(hd.newJob)
	defer j.finish()
	scope := v.scope
	if err := j.read(r, MaxBulkBody); err != nil {
		hd.rejectRequest(w, scope, "", err)
		return
	}
	format, err := bulkFormatOf(r)
	if err != nil {
		hd.rejectRequest(w, scope, "", err)
		return
	}
	if r.URL.RawQuery != "" {
		if err := hd.awaitEvent(r, scope); err != nil {
			hd.unavailable(w, scope, "", err)
			return
		}
	}
	p, err := hd.awaitEnvironment(r, v)
	if err != nil {
		hd.unavailable(w, scope, "", err)
		return
	}
	hd.stampHeaders(w.Header(), scope)
	p.RecordBulkRead(v.application(r), bulkReadOf(r), &j.context) // also before a 304, after which the client keeps using its results
	snapshot := p.Live.Snapshot()
	token := streamTokenOf(v, time.Now())
	if others := hd.Environments.Federated[scope]; others != nil {
		hd.serveFederatedBulk(others, w, r, v, p, token, format, j)
		return
	}
	tag := hd.computeETag(j, token, format, versionOf(p, snapshot, v.Client))
	w.Header()["Etag"] = []string{tag}
	if Matches(r.Header["If-None-Match"], tag) {
		w.WriteHeader(http.StatusNotModified)
		return
	}
	if !hd.reserveBulk(w, r, v, p, nil, j) {
		return
	}
	if latest := p.Live.Snapshot(); latest != snapshot { // a kill may have arrived during the wait
		snapshot = latest
		w.Header()["Etag"] = []string{hd.computeETag(j, token, format, versionOf(p, snapshot, v.Client))}
	}
	j.out, err = format.convert(hd.appendBulk(j, p, snapshot, v, token))
	if err != nil {
		w.Header().Del("Etag")
		hd.rejectRequest(w, scope, "", err)
		return
	}
	hd.sendResult(w, r, scope, j)
}

// reserveBulk waits for the memory of a bulk response. If that fails, it sends the error response and returns false.
func (hd *Handler) reserveBulk(
	w http.ResponseWriter, r *http.Request, v caller, p *source.ServedEnvironment, federated []source.Result, j *job,
) bool {
	if j.memory == nil {
		return true
	}
	if err := hd.reserve(r, j, p.SizeOfAll(v.View, federated)); err != nil {
		w.Header().Del("Etag")
		hd.unavailable(w, v.scope, "", err)
		return false
	}
	return true
}

// awaitEvent waits until this server has applied the revision of the event that triggered the request. It ignores an invalid value or a
// different epoch.
func (hd *Handler) awaitEvent(r *http.Request, scope model.Scope) error {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil // the query is optional
	}
	epoch, revision, ok := source.ParsePosition(strings.Trim(query.Get("flagConfigEtag"), `"`))
	if now, _ := hd.Environments.Source.At(scope); !ok || epoch != now {
		return nil
	}
	return source.AwaitRevision(r.Context(), hd.Environments.Source, scope, revision, configWait)
}

// tagVersion is hashed into every ETag. Increment it when the body format changes.
const tagVersion = 3

// computeETag hashes all inputs of the bulk response, without evaluating any flag. Equal ETags imply equal bodies, apart from
// the overall revision that a scoped token gets.
func (hd *Handler) computeETag(j *job, token streamToken, format bulkFormat, version *contentVersion) string {
	b := append(j.scratch[:0], tagVersion)
	if format == minimalFormat {
		b = append(b, "minimal"...)
	}
	b = appendSized(b, version.id)
	b = appendSized(b, token.scope.Tenant)
	b = appendSized(b, token.scope.Environment)
	b = appendSized(b, token.id)
	b = appendSized(b, token.visibility)
	b = binary.BigEndian.AppendUint64(b, uint64(token.slot))
	b = j.context.AppendCanonical(b) // last, so it needs no length
	j.scratch = b
	sum := sha256.Sum256(b)
	return `"` + base64.RawURLEncoding.EncodeToString(sum[:16]) + `"`
}

func appendSized(dst []byte, text string) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(text)))
	return append(dst, text...)
}

// Matches reports whether an If-None-Match header matches tag, using weak comparison. It accepts lists, *, W/ and unquoted tags.
func Matches(header []string, tag string) bool {
	for _, line := range header {
		for entry := range strings.SplitSeq(line, ",") {
			entry = strings.TrimPrefix(strings.TrimSpace(entry), "W/")
			if entry == "*" || entry == tag || entry == tag[1:len(tag)-1] {
				return true
			}
		}
	}
	return false
}

// appendBulk appends {"flags","metadata","eventStreams"}. A failed evaluation does not affect the other flags.
func (hd *Handler) appendBulk(j *job, p *source.ServedEnvironment, s *evaluator.Snapshot, v caller, token streamToken) []byte {
	dst := append(j.out[:0], `{"flags":[`...)
	if page := hd.bulkPageFor(p, s, v); page != nil {
		dst = page.append(dst, p, &j.context)
	} else {
		dst = appendOneByOne(dst, p, s, v, &j.context)
	}
	return hd.appendBulkEnd(dst, p, s, v, token, "")
}

// appendBulkEnd appends everything after the last flag. unavailable names the edge's sources that failed.
func (hd *Handler) appendBulkEnd(
	dst []byte, p *source.ServedEnvironment, s *evaluator.Snapshot, v caller, token streamToken, unavailable string,
) []byte {
	revision := s.ScopeRevision(v.Client)
	if p.Filtered() { // its scope revisions differ between servers
		revision = s.Revision()
	}
	dst = append(dst, `],"metadata":{"hoist.revision":`...)
	dst = strconv.AppendUint(dst, revision, 10)
	if unavailable != "" {
		dst = evaluator.String(unavailable).AppendJSON(append(dst, `,"hoist.unavailable":`...))
	}
	dst = append(dst, `},"eventStreams":[{"type":"sse","endpoint":{"requestUri":`...)
	// since carries this response's version, so the stream starts with an event if anything changes before it opens.
	uri := hd.Prefix + Prefix + streamPath + "?st=" + hd.signStreamToken(v, token, s.Epoch()) +
		"&since=" + versionOf(p, s, v.Client).id
	dst = evaluator.String(uri).AppendJSON(dst)
	return append(dst, `},"inactivityDelaySec":120}]}`...)
}

// signedToken caches the last signed stream token. All requests with one credential get the same token within a time slot.
type signedToken struct {
	credential  *auth.Token
	token       streamToken
	epoch, text string
}

func (hd *Handler) signStreamToken(v caller, token streamToken, epoch string) string {
	if last := hd.lastSigned.Load(); last != nil && last.credential == v.token && last.token == token && last.epoch == epoch {
		return last.text
	}
	made := &signedToken{v.token, token, epoch, token.sign(hd.signingKey(v.token, token.scope, epoch))}
	hd.lastSigned.Store(made)
	return made.text
}
