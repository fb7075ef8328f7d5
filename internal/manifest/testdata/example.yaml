flags:
- key: checkout
  type: string
  owner: payments
  clientVisible: true
  enabled: true
  variants:
  - {key: old, value: classic}
  - {key: new, value: express}
  - {key: in-code}
  off: old
  prerequisites:
  - {flag: payments-v2, variants: ["on"]}
  rules:
  - id: staff
    if:
    - attribute: email
      operator: ends-with
      values: ["@example.com"]
      ignoreCase: true
    - {attribute: app_version, operator: semver-gte, values: ["3.0.1"], coerce: true}
    then: {variant: new}
  - id: beta
    if:
    - {operator: segment, values: [beta-users]}
    then:
      split:
        weights:
        - {variant: new, weight: 25000}
        - {variant: old, weight: 75000}
  default: {variant: old}
- key: payments-v2
  type: boolean
  enabled: true
  variants:
  - {key: "on", value: true}
  - {key: "off", value: false}
  off: "off"
  default: {variant: "on"}
- key: query.timeout
  kind: config
  type: string
  value: "180s"
segments:
- key: beta-users
  include: [user-7]
  rules:
  - if:
    - {attribute: plan, operator: in, values: [pro, team]}
