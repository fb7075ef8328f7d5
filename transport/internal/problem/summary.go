package problem

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
)

// Summary returns the message of an error for a client that shows the invalid fields and the next step itself. See ErrorInfo.summary.
func Summary(e *model.Error) string {
	detail := e.Detail
	for _, part := range slices.Backward(e.Boilerplate) {
		if i := strings.LastIndex(detail, part); i >= 0 {
			detail = detail[:i] + detail[i+len(part):]
		}
	}
	if p := FromError(e); e.Kind == model.KindNotFound && p.Code != phrase.CodeUnknownTemplate {
		detail = strings.TrimSuffix(detail, "; "+p.Remedy) // the command that lists the objects
	} else if e.Hint != "" {
		detail = strings.TrimSuffix(detail, "; "+e.Hint)
	}
	subject := describeSubject(e)
	if subject == "" || detail == "" {
		return subject + detail
	}
	return subject + ": " + detail
}

// describeSubject names what an error is about, without the default tenant and without audit verbs such as "flag.put".
func describeSubject(e *model.Error) string {
	object := objectOf(e)
	isInDefaultTenant := object.Tenant == fsm.DefaultTenant && object.Environment != ""
	switch {
	case isInDefaultTenant && object.Object == model.ObjectEnvironment:
		return "environment " + object.Environment
	case isInDefaultTenant:
		return fmt.Sprintf(`%s "%s" in %s`, object.Object, object.Key, object.Environment)
	case object.Tenant == "" && object.Key != "":
		return fmt.Sprintf("%s %q", object.Object, object.Key)
	case e.Target == "" || e.Op == "" || strings.Contains(e.Op, "."):
		return e.Target
	}
	return e.Op + " " + e.Target
}

// Lookup names the object of an operation that looked up a key, and returns e. The message of the API names only the key.
func Lookup(kind model.ObjectKind, key string, e *model.Error) *model.Error {
	e.Target, e.Object = key, model.Target{Object: kind, Key: key}
	return e
}
