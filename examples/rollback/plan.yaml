kind: RolloutPlan
name: checkout
flag: new-checkout
target: {variant: "on"}
generate: {list: [10, 50, 100], hold: 10m}
analysis:
  background:
    metrics:
      - name: error-rate
        interval: 2s
        failureCondition: result > 0.05
        web: {url: "http://127.0.0.1:7880/health.json?variant={{args.cohort}}", jsonPath: $.errorRate}
