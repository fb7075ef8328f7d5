package clients

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/system/sealed"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// savedRegistry is the content of a server's file. While the server runs, the file holds only a copySet, which reveals a crash.
type savedRegistry struct {
	StoppedAt    time.Time          `json:"stoppedAt,omitzero"`
	LostAt       time.Time          `json:"lostAt,omitzero"`
	Environments []savedEnvironment `json:"environments,omitempty"`
	Copies       []clientCopy       `json:"copies,omitempty"`
	Uses         []useCopy          `json:"uses,omitempty"`
	UsesLostAt   *time.Time         `json:"usesLostAt"` // nil in the file of a release that saves no uses
}

type savedEnvironment struct {
	Scope  model.Scope `json:"scope"`
	Report []byte      `json:"report"` // a hoistv1.ReportUseRequest
}

// Load reads the clients that Save wrote at the last shutdown, and marks the file as in use. After a crash, the registry has only the
// replicated clients. After a crash or an error, it is partial for its first minute. It must be called before any other method.
func (r *Registry) Load(path string) error {
	err := r.read(path)
	if errors.Is(err, fs.ErrNotExist) { // a new server, or one that ran a release to which no client reported
		err = nil
	}
	if err != nil {
		r.usesLostAt = time.Now()
	}
	copies, copyErr := r.copies()
	if err = errors.Join(err, copyErr, writeFile(path, copies.asSaved())); err != nil {
		r.lostAt = time.Now()
	}
	return err
}

func (r *Registry) read(path string) error {
	data, err := sealed.Read(path)
	if err != nil {
		return err
	}
	var saved savedRegistry
	if err := json.Unmarshal(data, &saved); err != nil {
		return err
	}
	r.lostAt = saved.LostAt
	if saved.StoppedAt.IsZero() {
		r.lostAt = time.Now()
	}
	r.usesLostAt = *cmp.Or(saved.UsesLostAt, new(time.Now()))
	for _, c := range saved.Uses {
		r.mergeUseCopy(c)
	}
	stoppedMs := max(time.Since(saved.StoppedAt).Milliseconds(), 0)
	for _, one := range saved.Environments {
		var report hoistv1.ReportUseRequest
		if err := proto.Unmarshal(one.Report, &report); err != nil {
			return err
		}
		for _, s := range report.GetDownstream() {
			s.AgeMs, s.KnownMs, s.Connections = s.GetAgeMs()+stoppedMs, s.GetKnownMs()+stoppedMs, 0
			s.DisconnectedMs = 0 // the server has ended the stream
		}
		if err := r.Environment(one.Scope).Report(Caller{}, &report); err != nil {
			return err
		}
	}
	return r.mergeCopies(saved.Copies)
}

// Save writes the clients to a file. The server must have stopped accepting requests.
func (r *Registry) Save(path string) error {
	copies, err := r.copies() // for their lifetimes
	if err != nil {
		return err
	}
	saved := copies.asSaved()
	saved.StoppedAt, saved.LostAt = time.Now(), r.lostTime()
	for scope, e := range r.all() {
		report, err := proto.Marshal(e.asReport())
		if err != nil {
			return err
		}
		saved.Environments = append(saved.Environments, savedEnvironment{scope, report})
	}
	return writeFile(path, saved)
}

func writeFile(path string, saved savedRegistry) error {
	return sealed.Write(path, func(w io.Writer) error { return json.NewEncoder(w).Encode(saved) })
}

// asReport returns all clients, in the message in which an edge would report them.
func (e *Environment) asReport() *hoistv1.ReportUseRequest {
	e.mu.Lock()
	defer e.mu.Unlock()
	return &hoistv1.ReportUseRequest{Downstream: e.export(0), DownstreamIncomplete: time.Since(e.droppedAt) < silentAfter}
}
