# The teams of the shop and their work. Each team applies its file in flags/ to every environment, in this order.
teams: [platform, payments, search, logistics, growth]

# An edit enables a flag and sets its default, or sets the value of a config. In production it is a change request, which the release
# managers approve unless it is left open for the visitor.
edits:
  - {flag: wallet-payments, in: [dev, staging], default: "on", reason: Ready for the app team to test}
  - {flag: one-page-checkout, in: [dev, staging], default: "on", reason: Final test before the rollout}
  - {flag: gift-cards, in: [dev], default: "on", reason: Start development}
  - {flag: parcel-lockers, in: [dev, staging], default: "on", reason: The carrier's test API is available}
  - {flag: new-tax-service, in: [dev, staging], default: "on", reason: Compare VAT with the old calculation}
  - {flag: image-cdn, in: [dev, staging], default: "on", reason: The CDN is configured}
  - {flag: semantic-search, in: [dev, staging], default: "on", reason: Load test with the full catalogue}
  - {flag: payment-timeout-ms, in: [dev], value: 30000, reason: The provider's sandbox is slow}
  - {flag: free-shipping-minimum, in: [dev, staging, production], value: 39, reason: Lower the free shipping minimum to 39 euros}
  - flag: semantic-search
    in: [production]
    default: "on"
    reason: Release semantic search to all customers
    notes: The load test in staging passed, and beta testers reported no problems.
    open: true

# A schedule enables a flag in production, from midnight UTC.
schedules:
  - {flag: flash-sale-banner, name: Two-day flash sale, inDays: 3, days: 2}

# A trigger lets an alert act on a flag in production. The demo sends no alerts.
triggers:
  - {flag: product-recommendations, name: database-overload, action: kill}

# Applications evaluate the flags of these owners with the Go SDK, apart from the flags of experiments.
applications:
  - {name: storefront, version: 5.4.1, environment: production, instances: 2, visitsPerSecond: 100, owners: [growth, platform, search]}
  - {name: checkout-service, version: 2.18.0, environment: production, instances: 2, visitsPerSecond: 200, owners: [payments, logistics]}
  - {name: storefront, version: 5.5.0-rc.2, environment: staging, instances: 1, visitsPerSecond: 10, owners: [growth, platform, search]}
  - {name: checkout-service, version: 2.19.0-rc.1, environment: staging, instances: 1, visitsPerSecond: 10, owners: [payments, logistics]}
  - {name: storefront, version: 5.5.0-dev, environment: dev, instances: 1, visitsPerSecond: 5, owners: [growth, platform, search]}
  - {name: checkout-service, version: 2.19.0-dev, environment: dev, instances: 1, visitsPerSecond: 5, owners: [payments, logistics]}
