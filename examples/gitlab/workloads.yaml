# The bindings for flags.yml. Add them to the servers' workloads_file, with the ID of your project. The branch main must be protected,
# and its merge requests must need an approval.
issuers:
  - platform: gitlab
    issuer: https://gitlab.com
    audience: https://flags.example.com
    bindings:
      - name: billing-deploy
        claims: {project_id: "20", ref: main, ref_type: branch, ref_protected: "true", pipeline_source: push}
        role: editor
        environments: [staging, production]
        reviewed: true
      - name: billing-review # the first match applies, so this binding gets the merge requests and the scheduled pipeline
        claims: {project_id: "20"}
        role: viewer
        environments: [staging, production]
