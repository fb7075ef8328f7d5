package restapi

import (
	"bytes"
	"context"
	"fmt"
	"io"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/alerts"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/rest"
)

// maxFingerprintedBody is the size up to which a notification's body identifies the request. Of a larger one, the firing alerts do.
const maxFingerprintedBody = 64 << 10

// triggerAPI serves the URL of triggers.
type triggerAPI struct{ ops operations.Triggers }

// route returns the URL of all triggers. The token selects the trigger.
func (a triggerAPI) route() rest.Route {
	return rest.On("POST "+rest.TriggerPath, auth.Permission{Verb: fsm.FireTrigger{}.Verb()},
		func(ctx context.Context, c *rest.Call) (*rest.Reply, error) {
			token, err := a.ops.Token(c.HTTP.Header)
			if err != nil {
				return nil, err
			}
			n, err := a.readNotification(c)
			if err != nil {
				return nil, &model.Error{Kind: model.KindMalformed, Op: "read", Target: "body", Detail: "the body is truncated", Err: err}
			}
			out, err := a.ops.Fire(ctx, newRequest(c), token, n)
			if err != nil {
				return nil, err
			}
			return replyProto(out, &rest.Reply{Receipt: out.GetReceipt()})
		})
}

// readNotification streams the body of a call, and sets c.Body to the bytes that identify the request.
func (a triggerAPI) readNotification(c *rest.Call) (n alerts.Notification, err error) {
	c.Body, err = io.ReadAll(io.LimitReader(c.HTTP.Body, maxFingerprintedBody+1))
	if err != nil {
		return n, err
	}
	n, err = a.ops.ReadNotification(io.MultiReader(bytes.NewReader(c.Body), c.HTTP.Body))
	if len(c.Body) > maxFingerprintedBody {
		c.Body = fmt.Append(nil, n.Firing)
	}
	return n, err
}
