package failure

import (
	"fmt"
	"strings"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/client"
)

// PartialResponse is the error of a call that one server has rejected, and that got no response elsewhere. The rejection names the cause,
// such as a lost quorum, of which the silence is only a symptom.
type PartialResponse struct {
	Addr      string   // the server that responded
	Rejection error    // its response
	Silent    []string // the addresses that never responded; empty if only another request to Addr went unanswered
}

func (p *PartialResponse) Error() string { return p.Rejection.Error() + "; " + p.silence() }

func (p *PartialResponse) Unwrap() error { return p.Rejection }

func (p *PartialResponse) isQuorumLost() bool {
	return client.Info(p.Rejection).GetCode() == string(model.KindNoQuorum)
}

func (p *PartialResponse) silence() string {
	if len(p.Silent) == 0 {
		return "another request got no response"
	}
	return "no response from " + strings.Join(p.Silent, ", ")
}

// OfSentWrite returns the error of a write that a silent server may have received. cause is the error of that attempt. The rejection's
// message is omitted, because it states that nothing was written.
func (p *PartialResponse) OfSentWrite(cause error) error {
	code := client.Info(p.Rejection).GetCode()
	response, try := fmt.Sprintf("%s responded with %s", p.Addr, code), checkOutcome
	if p.isQuorumLost() {
		response, try = fmt.Sprintf("no quorum: %s sees no leader", p.Addr), advice[code].try
	}
	return &Error{Code: ExitUnavailable, Message: response + "; " + p.silence(), Try: try, Cause: cause}
}
