flags:
  - key: image-cdn
    type: boolean
    name: Image CDN
    description: Serves product photos from the CDN instead of the web servers.
    owner: platform
    tags: [performance]
    enabled: true
    default: "off"

  - key: product-recommendations
    type: boolean
    name: Recommendations
    description: Kill this flag to reduce database load during an incident.
    owner: platform
    tags: [permanent]
    enabled: true
    default: "on"

segments:
  - key: staff
    name: Staff
    description: Employees of the shop.
    owner: platform
    rules:
      - if: [{attribute: email, operator: ends-with, values: ["@shop.example"], ignoreCase: true}]

  - key: beta-testers
    name: Beta testers
    description: Customers who joined the early access programme.
    owner: platform
    include: [customer-7, customer-42, customer-108, customer-256, customer-311, customer-640]

  - key: business-customers
    name: Business customers
    description: Companies with a verified VAT number.
    owner: platform
    rules:
      - if: [{attribute: plan, operator: in, values: [business]}]

# The demo replaces $METRICS with the address of its simulated metrics server, and $HOLD with a duration that fits its own.
templates:
  - key: standard
    description: For changes that customers notice. Takes about a day.
    default: true
    plan:
      steps:
        - setWeight: 5
        - hold: 1m
        - setWeight: 10
        - hold: 5m
        - setWeight: 25
        - hold: 1h
        - setWeight: 50
        - hold: 24h
        - setWeight: 100
        - hold: 1h
      analysis:
        background:
          metrics:
            - name: error-ratio
              unit: ratio
              interval: 10s
              failureLimit: 2
              guardStable: true
              failureCondition: result[0] > 0.05
              prometheus: &errors
                address: $METRICS
                query: shop_error_ratio{flag="{{args.flag}}",variant="{{args.cohort}}"}

  - key: fast
    description: For backend changes whose errors appear at once.
    plan:
      generate: {list: [10, 50, 100], hold: $HOLD}
      analysis:
        background:
          startingStep: 1
          metrics:
            - name: error-ratio
              unit: ratio
              interval: 1s
              initialDelay: 1s
              failureCondition: result[0] > 0.05
              prometheus: *errors

  - key: request-health
    description: Compares the requests that the SDK counts, and needs no metrics system.
    plan:
      generate: {list: [10, 50, 100], hold: $HOLD}
      analysis:
        background:
          metrics:
            - {name: requests, interval: 2s, requests: {}}
