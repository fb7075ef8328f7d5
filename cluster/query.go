package cluster

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/hoistflags/hoist/cluster/peer"
)

const (
	queryTimeout     = 2 * time.Second
	maxQueryResponse = 64 << 20
	queryPart        = peer.MaxFrame - 64 // response bytes per peer message
	departedFor      = time.Minute        // how long a server that left the cluster is reported as missing
)

// The first byte of a kindQuery request or response.
const (
	queryStart    byte = iota // request: the topic, a zero byte and the body
	queryContinue             // request: the 8-byte ID from a queryMore response
	queryLast                 // response: the last part of the body
	queryMore                 // response: an 8-byte ID and a part of the body
	queryFailed               // response: an error message
)

type queryHandler = func(ctx context.Context, request []byte) ([]byte, error)

// queryRouter serves queries for data that each server keeps outside the log. A response that exceeds one peer message is fetched in parts.
type queryRouter struct {
	mu       sync.Mutex // guards the fields below
	handlers map[string]queryHandler
	unsent   map[uint64][]byte // remainders of long responses, by ID
	lastID   uint64
}

// HandleQuery registers the handler for a topic of QueryServers. Handlers run concurrently.
func (n *Node) HandleQuery(topic string, h func(ctx context.Context, request []byte) ([]byte, error)) {
	n.queries.mu.Lock()
	defer n.queries.mu.Unlock()
	if n.queries.handlers == nil {
		n.queries.handlers, n.queries.unsent = map[string]queryHandler{}, map[uint64][]byte{}
	}
	n.queries.handlers[topic] = h
}

// QueryServers sends a request to every server, including this one, and waits at most 2 s. Both results are keyed by server name. missing
// holds the reason for each server without a response, and includes servers that left the cluster within the last minute.
func (n *Node) QueryServers(ctx context.Context, topic string, request []byte) (responses map[string][]byte, missing map[string]string) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	responses, missing = map[string][]byte{}, map[string]string{}
	var mu sync.Mutex
	record := func(id, name string, body []byte, err error) {
		mu.Lock()
		defer mu.Unlock()
		if _, taken := responses[name]; taken || missing[name] != "" {
			name += " (" + id + ")"
		}
		if err != nil {
			missing[name] = err.Error()
		} else {
			responses[name] = body
		}
	}
	var round sync.WaitGroup
	others := n.peers.otherServers()
	for _, id := range others {
		round.Go(func() {
			body, err := n.peers.query(ctx, id, topic, request)
			record(id, n.peers.nameOf(id), body, err)
		})
	}
	body, err := n.queries.run(ctx, topic, request)
	record(n.id(), n.cfg.NodeName, body, err)
	round.Wait()
	for _, id := range n.peers.reports.departed(others, time.Now().Add(-departedFor)) {
		record(id, n.peers.nameOf(id), nil, errors.New("left the cluster less than a minute ago"))
	}
	return responses, missing
}

// nameOf returns a server's name, or its ID if gossip does not know it.
func (m *peerMonitor) nameOf(id string) string {
	known, _ := m.node.gossip.find(id)
	return cmp.Or(known.Name, id)
}

var errNoQueryResponse = errors.New("does not respond")

// query sends a request to one server and assembles its response.
func (m *peerMonitor) query(ctx context.Context, id, topic string, request []byte) ([]byte, error) {
	report := m.reports.get(id)
	if !report.healthy(time.Now()) { // it may have come back since the last poll
		short, cancel := context.WithTimeout(ctx, pollTimeout/4)
		defer cancel()
		var err error
		report.state, err = m.requestState(short, id)
		if err != nil {
			return nil, errNoQueryResponse
		}
	}
	message := append(append(append([]byte{queryStart}, topic...), 0), request...)
	for body := []byte(nil); len(body) <= maxQueryResponse; {
		part, err := m.node.network.Request(ctx, id, m.addressOf(id), kindQuery, message)
		switch {
		case err != nil || len(part) == 0:
			return nil, errNoQueryResponse
		case part[0] == queryLast:
			return append(body, part[1:]...), nil
		case part[0] == queryMore && len(part) > 9:
			body, message = append(body, part[9:]...), append([]byte{queryContinue}, part[1:9]...)
		default:
			return nil, errors.New(string(part[1:]))
		}
	}
	return nil, peer.ErrMalformed
}

// run calls the local handler of a topic.
func (q *queryRouter) run(ctx context.Context, topic string, request []byte) ([]byte, error) {
	q.mu.Lock()
	h := q.handlers[topic]
	q.mu.Unlock()
	if h == nil {
		return nil, errors.New("is starting, or runs a release without this query")
	}
	body, err := h(ctx, request)
	if len(body) > maxQueryResponse {
		return nil, fmt.Errorf("has a response of more than %d MiB", maxQueryResponse>>20)
	}
	return body, err
}

// handle serves one kindQuery request. It returns nil if the request is malformed.
func (q *queryRouter) handle(ctx context.Context, message []byte) []byte {
	var body []byte
	var err error
	switch {
	case len(message) > 0 && message[0] == queryStart:
		ctx, cancel := context.WithTimeout(ctx, queryTimeout)
		defer cancel()
		topic, request, _ := bytes.Cut(message[1:], []byte{0})
		body, err = q.run(ctx, string(topic), request)
	case len(message) == 9 && message[0] == queryContinue:
		if body = q.takeUnsent(binary.BigEndian.Uint64(message[1:])); body == nil {
			err = errors.New("discarded its response before it was read")
		}
	default:
		return nil
	}
	switch {
	case err != nil:
		return append([]byte{queryFailed}, err.Error()...)
	case len(body) <= queryPart:
		return append([]byte{queryLast}, body...)
	}
	return append(binary.BigEndian.AppendUint64([]byte{queryMore}, q.keepUnsent(body[queryPart:])), body[:queryPart]...)
}

// keepUnsent stores the remainder of a response until it is fetched or the caller has timed out, and returns its ID.
func (q *queryRouter) keepUnsent(rest []byte) uint64 {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lastID++
	id := q.lastID
	q.unsent[id] = rest
	time.AfterFunc(queryTimeout, func() { q.takeUnsent(id) })
	return id
}

func (q *queryRouter) takeUnsent(id uint64) []byte {
	q.mu.Lock()
	defer q.mu.Unlock()
	rest := q.unsent[id]
	delete(q.unsent, id)
	return rest
}
