kind: RolloutPlan
name: checkout-10-50-100
flag: new-checkout
target: {variant: "on"}
steps:
  - setWeight: 10                  # step 0
  - hold: 10m                      # step 1: the analysis begins here
  - setWeight: 50
  - hold: 30m
  - setWeight: 100
  - hold: 15m                      # then the rollout completes
analysis:
  background:
    startingStep: 1
    metrics:
      - name: error-rate
        interval: 30s
        initialDelay: 60s
        failureCondition: result[0] > 0.05
        successCondition: result[0] <= 0.02   # between the two: an operator decides
        failureLimit: 1
        inconclusiveLimit: 3
        guardStable: true                     # if both variants fail, it pauses instead of rolling back
        prometheus:
          address: http://127.0.0.1:9090
          query: |                            # has no data until the window has 100 requests
            (sum(increase(flag_request_seconds_count{flag="{{args.flag}}", variant="{{args.cohort}}", code=~"5.."}[5m])) or vector(0))
            / (sum(increase(flag_request_seconds_count{flag="{{args.flag}}", variant="{{args.cohort}}"}[5m])) >= 100)
