# The flag of these examples: hoist dev flags.yaml
flags:
  - key: checkout
    type: string
    enabled: true
    variants: [{key: stable, value: stable}, {key: canary, value: canary}]
    "off": stable
    default: {variant: stable}
