package frameworks

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestJava_CountsRequests(t *testing.T) {
	cacheFile := filepath.Join(t.TempDir(), "flags.cache")
	testFrameworks(t, "java", []framework{{
		name: "spring-mvc",
		command: []string{
			"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", "target/classes:target/dependency/*", "example.Application",
			"--server.port=$PORT", "--hoist.cache-file=" + cacheFile,
		},
		sources: []string{
			"pom.xml", "src/main/resources/application.properties", "src/test/resources/config/application.properties",
			"src/main/java/example/Cases.java", "src/main/java/example/FailOnError.java", "src/main/java/example/InvoiceJob.java",
		},
		guideLines: []string{
			guideBlock(t, "java", "hoistflags-spring-boot-starter"), guideBlock(t, "java", "spring.application.name="),
			guideBlock(t, "java", "hoist.test-mode="), guideBlock(t, "java", "class FailOnError"),
			guideBlock(t, "java", "class InvoiceJob"), "flags.failRequest()",
		},
		afterExit: func(t *testing.T) { assert.FileExists(t, cacheFile) },
		cases: httpCases.with(errorHandlerCases).with(loggingCases).with(cases{
			"error": {status: 500, kind: failed, logged: `path="/{name}" status=500`},
			// The guide names this limit: Tomcat notices a disconnect only when a write fails.
			"caller-timeout":  {status: noResponse, kind: healthy},
			"callable":        {status: 200, kind: healthy},
			"async-awaited":   {status: 500, kind: failed, logged: `path="/async-awaited"`},
			"async-decorated": {status: 200, kind: failed},
			"async-future":    {status: 200, kind: healthy},
			"async-outliving": {status: 200, kind: outside},
			"async-job":       {status: 200, kind: failed, jobs: 1},

			"job-committed":     {status: 200, kind: healthy, jobs: 1},
			"job-commit-failed": {status: 200, kind: failed, jobs: 1},
		}),
	}})
}
