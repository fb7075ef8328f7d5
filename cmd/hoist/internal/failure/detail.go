package failure

import (
	"cmp"

	"github.com/hoistflags/hoist/internal/format/phrase"
	"github.com/hoistflags/hoist/transport/client"
)

// DetailCode returns the most specific code of a server's error, such as phrase.CodeUnknownFlag. It returns "" for any other error.
func DetailCode(err error) string {
	info := client.Info(err)
	if info == nil || info.GetDetail() != nil {
		return info.GetDetail().GetCode()
	}
	return cmp.Or(phrase.ErrorCode(info.GetCode(), err.Error()), info.GetCode()) // a server of an earlier release sends no detail
}
