package frameworks

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const python = "../../bin/frameworks/python/bin/python"

func TestPython_CountsRequests(t *testing.T) {
	const (
		gunicorn    = "gunicorn --bind=127.0.0.1:$PORT --timeout=0 "
		waitress    = "waitress --listen=127.0.0.1:$PORT --channel-request-lookahead=1 "
		uvicorn     = "uvicorn --host=127.0.0.1 --port=$PORT "
		flaskLine   = "app.wsgi_app = flags.wsgi_middleware(app.wsgi_app)"
		fastAPILine = "app.add_middleware(flags.asgi_middleware)"
	)
	newRow := func(name, command string, c cases, guideLines ...string) framework {
		application, _, _ := strings.Cut(name, "-")
		return framework{
			name: name, command: strings.Fields("../" + python + " -m " + command),
			env:     []string{"PYTHONPATH=../../python/src", "HOME=" + t.TempDir(), "RESULTS=" + t.TempDir()},
			sources: []string{application + "_app.py"}, guideLines: guideLines, cases: c,
		}
	}
	wsgiCases := httpCases.with(cases{
		"signalled-exception": {status: 200, kind: failed},
		"late":                {status: 200, kind: healthy},
		"server-timeout":      {status: 500, kind: failed},
		"stream-broken":       {status: 200, kind: failed},
	})
	withoutTimeout := wsgiCases.without("server-timeout")
	flaskCases := wsgiCases.with(errorHandlerCases).with(cases{
		"exception":    {status: 500, kind: failed, logged: `method=GET path="/<name>" status=500`},
		"lost-thread":  {status: 200, kind: outside},
		"bound-thread": {status: 200, kind: healthy},

		"restful-not-found": {status: 404, kind: clientError},
		"restful-marked":    {status: 404, kind: failed},
	})
	fastAPICases := wsgiCases.without("signalled-exception").with(errorHandlerCases).with(cases{
		"exception":      {status: 500, kind: failed, logged: `method=GET path="/{name}"`},
		"server-timeout": {status: 503, kind: abandoned},
		"cancelled-task": {status: 500, kind: failed},
	})
	if exec.Command(python, "-c", "import sys; sys.exit(sys.version_info < (3, 11))").Run() != nil {
		fastAPICases["cancelled-task"] = result{status: 500, kind: abandoned}
	}
	monitored := newRow("fastapi-sentry-opentelemetry", uvicorn+"fastapi_app:application", fastAPICases, fastAPILine)
	monitored.env = append(monitored.env, "MONITORED=1")
	_, celeryHandlers, _ := strings.Cut(guideBlock(t, "python", "task_prerun"), "import Task, signals")
	require.NotEmpty(t, celeryHandlers)

	testFrameworks(t, "python", []framework{
		newRow("django", gunicorn+"django_app:application", wsgiCases, "application = flags.wsgi_middleware(application)"),
		newRow("django-asgi", uvicorn+"django_app:asgi_application", withoutTimeout.without("stream", "stream-left", "stream-broken"),
			"flags.asgi_middleware(get_asgi_application())"),
		newRow("flask", gunicorn+"flask_app:app", flaskCases, flaskLine, "pool.submit(contextvars.copy_context().run, work"),
		newRow("flask-gevent", gunicorn+"--worker-class=gevent flask_app:app", withoutTimeout, flaskLine),
		newRow("flask-waitress", waitress+"flask_app:app", withoutTimeout.with(cases{"invalid-header": wsgiCases["exception"]}), flaskLine),
		newRow("fastapi", uvicorn+"fastapi_app:application", fastAPICases, fastAPILine, "flags.fail_request()", "await flags.aclose()"),
		newRow("logging", gunicorn+"logging_app:app", loggingCases, guideBlock(t, "python", "setLogRecordFactory")),
		monitored,
		newRow("celery", "celery --app=celery_app worker --concurrency=1", cases{
			"ok":             {status: 200, kind: healthy},
			"exception":      {status: 500, kind: failed},
			"server-timeout": {status: 500, kind: failed},
			"retry":          {status: 500, kind: failed},
			"ignored":        {status: 200, kind: healthy},
			"commit-failed":  {status: 500, kind: failed},
			"invalid-result": {status: 500, kind: failed},
			"large-result":   {status: 500, kind: failed},
		}, celeryHandlers),
	})
}
