flags:
  - key: same-day-delivery
    type: boolean
    name: Same-day delivery
    description: Offered in countries with a local warehouse.
    owner: logistics
    tags: [checkout]
    enabled: true
    rules:
      - {id: warehouses, if: [{attribute: country, operator: in, values: [DE, NL]}], then: "on"}
    default: "off"

  - key: parcel-lockers
    type: boolean
    name: Parcel lockers
    description: Lets customers choose a parcel locker as their delivery address.
    owner: logistics
    tags: [checkout]
    default: "on"

  - key: free-shipping-minimum
    kind: config
    type: number
    name: Free shipping minimum
    description: The order value from which shipping is free, in euros.
    owner: logistics
    value: 50
