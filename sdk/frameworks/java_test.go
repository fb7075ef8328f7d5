package frameworks

import "testing"

func TestJava_CountsRequests(t *testing.T) {
	testFrameworks(t, "java", []framework{{
		name: "spring-mvc",
		command: []string{
			"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", "target/classes:target/dependency/*", "example.Application",
			"--server.address=127.0.0.1", "--server.port=$PORT", "--spring.web.error.path=/error-page",
		},
		sources: []string{"src/main/java/example/Application.java", "src/main/java/example/Cases.java"},
		guideLines: []string{
			"@Bean HoistFilter flagsFilter(HoistClient flags) { return new HoistFilter(flags); }",
			"@Bean TaskDecorator flagsDecorator(HoistClient flags) { return flags::bindRequest; }",
			"flags.countRequest(() ->",
		},
		cases: httpCases.with(cases{
			"error": {status: 500, kind: failed, logged: `path="/{name}" status=500`},
			// The guide names this limit: Tomcat notices a disconnect only when a write fails.
			"caller-timeout":  {status: noResponse, kind: healthy},
			"callable":        {status: 200, kind: healthy},
			"async-awaited":   {status: 500, kind: failed, logged: `path="/async-awaited"`},
			"async-outliving": {status: 200, kind: outside},
			"async-job":       {status: 200, kind: failed, jobs: 1},
		}),
	}})
}
