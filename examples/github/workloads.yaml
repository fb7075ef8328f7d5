# The bindings for flags.yml. Add them to the servers' workloads_file, with the ID that `gh api repos/OWNER/NAME --jq .id` prints.
issuers:
  - platform: github
    audience: https://flags.example.com
    bindings:
      - name: shop-deploy
        claims: {repository_id: "74", ref: refs/heads/main, event_name: push}
        role: editor
        environments: [production]
      - name: shop-review # the first match applies, so this binding gets the pull requests and the nightly run
        claims: {repository_id: "74"}
        role: viewer
        environments: [production]
