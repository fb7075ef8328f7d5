package openfeature

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/open-feature/go-sdk/openfeature"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
)

// fakeServer is a server that can be down.
type fakeServer struct {
	t      *testing.T
	down   atomic.Bool
	events atomic.Pointer[hoistv1.RecordEventsRequest] // the last reported batch

	records        []*hoistv1.Record
	requests       atomic.Pointer[hoistv1.RequestCounts] // the last reported entry
	countsRequests atomic.Bool                           // a status had the field
}

func (s *fakeServer) RoundTrip(r *http.Request) (*http.Response, error) {
	if strings.HasSuffix(r.URL.Path, "EventService/Record") {
		body, err := io.ReadAll(r.Body)
		batch := &hoistv1.RecordEventsRequest{}
		if err := errors.Join(err, proto.Unmarshal(body, batch)); err != nil {
			return nil, err
		}
		s.events.Store(batch)
		return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/proto"}}, Body: http.NoBody}, nil
	}
	if strings.HasSuffix(r.URL.Path, "/ReportUse") {
		return s.acceptReport(r)
	}
	if s.down.Load() || !strings.HasSuffix(r.URL.Path, "/Follow") {
		return nil, errors.New("down")
	}
	reader, writer := io.Pipe()
	go func() {
		defer writer.Close()
		m := &hoistv1.FollowResponse{
			Frame: &hoistv1.FollowResponse_Snapshot{
				Snapshot: &hoistv1.SnapshotPart{Epoch: "e", Revision: 1, Last: true, Records: s.records},
			},
		}
		for r.Context().Err() == nil {
			data, err := proto.Marshal(m)
			if err != nil {
				panic(err) // marshalling a fixed message cannot fail
			}
			if _, err := writer.Write(append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(data))), data...)); err != nil {
				return
			}
			if m.GetProgress() != nil {
				time.Sleep(2 * time.Second)
			}
			m = &hoistv1.FollowResponse{
				Frame: &hoistv1.FollowResponse_Progress{Progress: &hoistv1.Progress{Epoch: "e", Revision: 1}},
			}
		}
	}()
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/connect+proto"}}, Body: reader}, nil
}

func (s *fakeServer) acceptReport(r *http.Request) (*http.Response, error) {
	body, err := io.ReadAll(r.Body)
	report := &hoistv1.ReportUseRequest{}
	if err := errors.Join(err, proto.Unmarshal(body, report)); err != nil {
		return nil, err
	}
	s.countsRequests.CompareAndSwap(false, report.GetStatus().GetCountsRequests())
	for _, entry := range report.GetRequests() {
		s.requests.Store(entry)
	}
	body, err = proto.Marshal(&hoistv1.ReportUseResponse{Accepted: true})
	header := http.Header{"Content-Type": {"application/proto"}}
	return &http.Response{StatusCode: http.StatusOK, Header: header, Body: io.NopCloser(bytes.NewReader(body))}, err
}

func (s *fakeServer) newProvider(cfg client.Config) *Provider {
	cfg.Addr, cfg.HTTPClient, cfg.NoUseReport = "http://node", &http.Client{Transport: s}, true
	return NewProvider(cfg)
}

// takeEventTypes drains the pending events and returns their types.
func takeEventTypes(p *Provider) (out []openfeature.EventType) {
	synctest.Wait()
	for len(p.events) > 0 {
		out = append(out, (<-p.events).EventType)
	}
	return out
}

func TestProvider_EmitsReadyAfterServerRecovers(t *testing.T) {
	for name, cfg := range map[string]client.Config{"a start that waits": {}, "a start that does not": {StartEmpty: true}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				u := &fakeServer{t: t}
				u.down.Store(true)
				p := u.newProvider(cfg)
				defer p.Shutdown()
				err := p.Init(openfeature.EvaluationContext{})
				require.Equal(t, !cfg.StartEmpty, err != nil, err)
				require.Equal(t, []openfeature.EventType{openfeature.ProviderError}, takeEventTypes(p))
				u.down.Store(false)
				time.Sleep(time.Minute)
				require.Equal(t, []openfeature.EventType{openfeature.ProviderReady}, takeEventTypes(p), "the SDK believes the last event")
				require.ErrorContains(t, p.BooleanEvaluation(t.Context(), "x", true, nil).Error(), "FLAG_NOT_FOUND")
			})
		})
	}
}

func TestProvider_LeavesFirstReadyToSDK(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := (&fakeServer{t: t}).newProvider(client.Config{})
		for range 2 { // under two names
			require.NoError(t, p.Init(openfeature.EvaluationContext{}))
		}
		require.Empty(t, takeEventTypes(p))
		p.Shutdown()
		p.Shutdown()
		require.NoError(t, p.Init(openfeature.EvaluationContext{}), "it may start again")
		require.Empty(t, takeEventTypes(p))
		p.Shutdown()
	})
}

func TestProvider_ShutsDownDuringInit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &fakeServer{t: t}
		u.down.Store(true)
		p := u.newProvider(client.Config{})
		started := make(chan error, 1)
		ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
		defer cancel()
		go func() { started <- p.InitWithContext(ctx, openfeature.EvaluationContext{}) }()
		synctest.Wait()
		began := time.Now()
		require.NoError(t, p.ShutdownWithContext(t.Context()))
		require.Error(t, <-started)
		require.Less(t, time.Since(began), 10*time.Second)
	})
}

func TestTrack_ReportsOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		u := &fakeServer{t: t}
		p := u.newProvider(client.Config{})
		require.NoError(t, p.Init(openfeature.EvaluationContext{}))
		p.Track(t.Context(), "purchase", openfeature.NewEvaluationContext("ann", map[string]any{"email": "ann@shop.example"}),
			openfeature.NewTrackingEventDetails(20))
		p.Shutdown()
		outcomes := u.events.Load().GetOutcomes()
		require.Len(t, outcomes, 1)
		require.Equal(t, "purchase", outcomes[0].GetEvent())
		require.Equal(t, map[string]string{"targetingKey": "ann"}, outcomes[0].GetUnits())
		require.Equal(t, 20.0, outcomes[0].GetValue())
	})
}
