package failure

import (
	"cmp"

	"github.com/hoistflags/hoist/transport/client"
)

// DetailCode returns the most specific code of a server's error, such as phrase.CodeUnknownFlag. It returns "" for any other error.
func DetailCode(err error) string {
	info := client.Info(err)
	return cmp.Or(info.GetDetail().GetCode(), info.GetCode())
}
