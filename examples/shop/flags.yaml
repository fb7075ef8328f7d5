# The flags of a small web shop: one of every shape hoist knows. Try it with
#
#	hoist dev examples/shop
#	hoist eval new-checkout -c targetingKey=user-7 --explain
flags:
  # A boolean that is on for the staff and for testers, and off for all other users.
  - key: new-checkout
    type: boolean
    name: New checkout
    description: The one-page checkout. Needs the second version of the payments service.
    owner: payments
    tags: [checkout]
    clientVisible: true
    enabled: true
    prerequisites: [{flag: payments-v2, variants: ["on"]}]
    rules:
      - id: staff
        description: All employees see it first
        if: [{attribute: email, operator: ends-with, values: ["@shop.example"], ignoreCase: true}]
        then: "on"
      - id: beta
        description: Then those who asked to
        if: [{operator: segment, values: [beta-testers]}]
        then: "on"
    default: "off"

  # The prerequisite of new-checkout. Killing this one takes new-checkout down with it.
  - key: payments-v2
    type: boolean
    name: Second version of the payments service
    owner: payments
    enabled: true
    default: "on"

  # A string with a rule on a version: apps older than 3.2 cannot draw the new banner.
  - key: banner-text
    type: string
    name: Banner on the start page
    owner: marketing
    tags: [start-page]
    clientVisible: true
    enabled: true
    metadata: {campaign: winter}
    variants:
      plain: Welcome
      winter: "Winter sale, up to 40 % off"
      short: Winter sale
      german: "Winterschlussverkauf: bis zu 40 %"
    "off": plain
    rules:
      - id: old-apps
        description: Before 3.2 a long banner overflowed
        if: [{attribute: app_version, operator: semver-lt, values: ["3.2.0"], coerce: true}]
        then: short
      - id: german
        if: [{attribute: country, operator: in, values: [DE, AT, CH]}]
        then: german
    default: winter

  # A split: one user always sees the same button; raising a percentage keeps its current users.
  - key: buy-button
    type: string
    name: Colour of the buy button
    owner: growth
    tags: [experiment]
    clientVisible: true
    enabled: true
    variants: {blue: "#1357c8", green: "#188038", orange: "#d96704"}
    "off": blue
    default:
      split: {blue: 50%, green: 25%, orange: 25%}

  # An object: everything the search page needs in one answer.
  - key: search-page
    type: object
    name: Layout of the search page
    owner: search
    enabled: true
    variants:
      list: {columns: 1, pageSize: 20, facets: [price, brand]}
      grid: {columns: 3, pageSize: 60, facets: [price, brand, colour]}
    "off": list
    rules:
      - id: large-screens
        if: [{attribute: screen_width, operator: gte, values: [1200]}]
        then: grid
    default: list

  # A number with a slow start: 5 % of the shops ask twice as many suppliers.
  - key: supplier-limit
    type: number
    name: Suppliers asked per order
    owner: logistics
    enabled: true
    variants: {few: 3, many: 6}
    "off": few
    default:
      split: {by: shop_id, missing: few, weights: {many: 5%, few: 95%}}

  # A flag that is dark: created, but not enabled. Enable it with: hoist flag enable gift-cards
  - key: gift-cards
    type: boolean
    name: Gift cards
    owner: growth
    default: "on"

  # Remote configuration: one value, no rules.
  - {key: checkout.timeout, kind: config, type: string, value: 15s, owner: payments, name: Patience with the payment provider}
  - {key: cart.max-items, kind: config, type: number, value: 99, owner: growth, name: Items a cart may hold}
