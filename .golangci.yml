# Few linters, each believed: a finding is mended, not silenced. An exception needs a reason beside it.
version: "2"
run:
  build-tags: [collector, disable_pgv]
  allow-parallel-runners: true # otherwise a run fails while one in another checkout holds the machine's lock
linters:
  default: none
  enable:
    - errcheck     # an error that nobody looks at is how a write gets lost
    - govet        # what the Go team calls a mistake
    - staticcheck  # bugs, dead branches and misused standard library
    - unused       # code that nobody calls is read by everybody
    - ineffassign  # a value that is overwritten was meant for something
    - errorlint    # errors are wrapped here, so == and type switches on them miss
    - bodyclose    # a response body left open holds a connection for ever
    - nolintlint   # an exception without a name and a reason is not one
  settings:
    errcheck:
      exclude-functions:
        # Writes to a terminal or a buffer: if they fail, there is nowhere to report it.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        - (*text/tabwriter.Writer).Flush
    staticcheck:
      checks: [all, -QF*, -ST*] # bugs, not taste: the spelling of a condition is the author's
    nolintlint:
      require-explanation: true
      require-specific: true
  exclusions:
    generated: strict
    rules:
      - path: _test\.go|internal/apitest/
        linters: [errcheck, bodyclose] # a test asserts what it is about; a Close on its way out is not
      - path: ^(evaluator/problems|fsm/model/(error|wording))\.go
        linters: [unused]
        text: origin is unused # embedded for a promoted method that only evaluator/message can call
    paths:
      - transport/api # written by protoc-gen-go and protoc-gen-connect-go
issues: # all of them at once
  max-issues-per-linter: 0
  max-same-issues: 0
formatters:
  enable:
    - gofmt
    - golines
  settings:
    golines: # it splits no string literal, so those may exceed the limit
      max-len: 140
      tab-len: 4
      shorten-comments: true
      reformat-tags: false
  exclusions:
    generated: strict
    paths:
      - testdata
