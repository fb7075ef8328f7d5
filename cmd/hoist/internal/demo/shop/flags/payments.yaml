flags:
  - key: one-page-checkout
    type: boolean
    name: One-page checkout
    description: Address, delivery and payment on one page instead of three.
    owner: payments
    tags: [checkout]
    clientVisible: true
    enabled: true
    prerequisites: [{flag: payments-api-v2, variants: ["on"]}]
    rules:
      - {id: staff, description: Employees see it first, if: [{operator: segment, values: [staff]}], then: "on"}
    default: "off"

  - key: payments-api-v2
    type: boolean
    name: Payments API v2
    description: Charges through the new payments service. Killing it also turns off the one-page checkout.
    owner: payments
    tags: [permanent]
    enabled: true
    default: "on"

  - key: pay-by-invoice
    type: boolean
    name: Pay by invoice
    description: Offers payment within 30 days to business customers.
    owner: payments
    tags: [checkout]
    enabled: true
    rules:
      - {id: business, if: [{operator: segment, values: [business-customers]}], then: "on"}
    default: "off"

  - key: wallet-payments
    type: boolean
    name: Wallet payments
    description: Lets customers pay with their phone's wallet. Needs app version 5.2.
    owner: payments
    tags: [mobile]
    clientVisible: true
    rules:
      - {id: old-apps, if: [{attribute: app_version, operator: semver-lt, values: ["5.2.0"]}], then: "off"}
    default: "on"

  - key: new-tax-service
    type: boolean
    name: New tax service
    description: Calculates VAT in the tax service instead of the order database.
    owner: payments
    tags: [checkout]
    enabled: true
    default: "off"

  - key: payment-timeout-ms
    kind: config
    type: number
    name: Payment timeout
    description: How long checkout waits for the payment provider, in milliseconds.
    owner: payments
    value: 8000
