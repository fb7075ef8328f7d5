# Everything that only flag files have: short forms, percentages, variants as a map, and a disabled rule.
segments: [{key: testers, include: [ann]}]
flags:
  - {key: payments, type: boolean, default: "on"}
  - key: checkout
    type: boolean
    enabled: true
    clientVisible: true
    prerequisites: [{flag: payments, variants: ["on"]}]
    rules:
      - {id: paused, disabled: true, if: [{attribute: email, operator: exists}], then: "off"}
      - {id: testers, if: [{operator: segment, values: [testers]}], then: "on"}
    default: "off"
  - {key: button, type: string, enabled: true, variants: {red: röd, blue: blå}, default: {split: {red: 50%, blue: 50%}}}
  - {key: layout, type: object, enabled: true, variants: {list: {columns: 1}, grid: {columns: 3, gap: 0.5}}, default: list}
  - {key: limit, kind: config, type: number, value: 14}
