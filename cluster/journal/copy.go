package journal

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"slices"
	"sync"
	"time"
)

// copyRequest lists what a server has, so that a peer can send what it lacks.
type copyRequest struct {
	Since time.Time        `json:"since"` // files that ended before this time are omitted
	Files map[string]int64 `json:"files"` // size by file name
}

// A response is a sequence of chunks, with all numbers encoded as varints:
//
//	name length, name, offset in the file, data length, data

// runCopyLoop periodically fetches missing data from all peers until ctx ends.
func (j *Journal) runCopyLoop(ctx context.Context) {
	tick := time.NewTicker(j.cfg.Every)
	defer tick.Stop()
	for first := true; ; first = false {
		var round sync.WaitGroup
		for _, server := range j.cfg.Peers() {
			round.Go(func() { j.copyFrom(ctx, server) })
		}
		round.Wait()
		if first {
			close(j.copied)
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// copyFrom fetches from one server until it has nothing new. An unresponsive server is retried in the next round.
func (j *Journal) copyFrom(ctx context.Context, server string) {
	for ctx.Err() == nil {
		requestCtx, cancel := context.WithTimeout(ctx, requestTimeout)
		response, err := j.cfg.SendRequest(requestCtx, server, j.encodeRequest())
		cancel()
		if err != nil || !j.storeResponse(response) {
			return
		}
	}
}

func (j *Journal) encodeRequest() []byte {
	j.mu.Lock()
	defer j.mu.Unlock()
	q := copyRequest{Since: j.since, Files: map[string]int64{}}
	for name, f := range j.files {
		q.Files[name] = f.size
	}
	b, err := json.Marshal(q)
	if err != nil {
		panic("journal: " + err.Error()) // unreachable: the struct holds only strings, numbers and a time
	}
	return b
}

// Respond handles a peer's request and returns the data that the peer lacks, in at most size bytes. It returns nil for a malformed request.
func (j *Journal) Respond(requestCtx []byte, size int) []byte {
	var q copyRequest
	if json.Unmarshal(requestCtx, &q) != nil {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	response := []byte{}
	for _, name := range slices.Sorted(maps.Keys(j.files)) {
		f := j.files[name]
		const overhead = 3 * binary.MaxVarintLen64
		left := int64(size - len(response) - len(name) - overhead)
		from := q.Files[name]
		if from < 0 || from >= f.size || f.endedBefore(q.Since) || left <= headSize {
			continue
		}
		piece := make([]byte, min(f.size-from, left))
		if _, err := f.disk.ReadAt(piece, from); err != nil && !errors.Is(err, io.EOF) {
			j.cfg.Log.Error("cannot read the events that a peer requested", "file", name, "error", err)
			continue
		}
		response = appendBytes(response, []byte(name))
		response = binary.AppendUvarint(response, uint64(from))
		response = appendBytes(response, piece)
	}
	return response
}

func appendBytes(b, text []byte) []byte {
	return append(binary.AppendUvarint(b, uint64(len(text))), text...)
}

// storeResponse writes the chunks of a peer's response, and reports whether any was new.
func (j *Journal) storeResponse(response []byte) (stored bool) {
	for len(response) > 0 {
		name, rest, ok := parseBytes(response)
		from, n := binary.Uvarint(rest)
		if !ok || n <= 0 {
			return stored
		}
		piece, rest, ok := parseBytes(rest[n:])
		if !ok {
			return stored
		}
		response = rest
		payloads, err := j.extendFile(string(name), int64(from), piece)
		if err != nil {
			j.cfg.Log.Warn("cannot store the events of another server; they will be requested again", "error", err)
			return false
		}
		for _, p := range payloads {
			stored = true
			j.cfg.Received(p)
		}
	}
	return stored
}

func parseBytes(b []byte) (text, rest []byte, ok bool) {
	size, n := binary.Uvarint(b)
	if n <= 0 || size > uint64(len(b)-n) {
		return nil, nil, false
	}
	return b[n : n+int(size)], b[n+int(size):], true
}

// extendFile appends the complete frames of a chunk to a file and returns their payloads. It ignores a chunk that another peer has
// delivered meanwhile.
func (j *Journal) extendFile(name string, from int64, piece []byte) (payloads [][]byte, err error) {
	whole := piece
	for {
		payload, rest, err := parseFrame(whole)
		if err != nil {
			break
		}
		payloads, whole = append(payloads, payload), rest
	}
	piece = piece[:len(piece)-len(whole)]
	j.mu.Lock()
	defer j.mu.Unlock()
	f := j.files[name]
	switch {
	case len(piece) == 0, f != nil && f.size != from, f == nil && from != 0, f != nil && f == j.own:
		return nil, nil
	case j.size+int64(len(piece)) > j.cfg.MaxBytes:
		return nil, ErrFull
	case f == nil:
		if f, err = createNamed(j.cfg.Dir, name); err != nil {
			return nil, err
		}
		j.files[name] = f
	}
	if err := f.append(piece); err != nil {
		return nil, err
	}
	j.addSize(int64(len(piece)))
	return payloads, nil
}
