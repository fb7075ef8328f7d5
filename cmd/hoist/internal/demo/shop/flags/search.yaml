flags:
  - key: semantic-search
    type: boolean
    name: Semantic search
    description: Finds products by meaning when a query has no exact match.
    owner: search
    enabled: true
    rules:
      - {id: beta, description: Early access, if: [{operator: segment, values: [staff, beta-testers]}], then: "on"}
    default: "off"

  - key: search-autocomplete
    type: boolean
    name: Search autocomplete
    description: Suggests products while the customer types.
    owner: search
    clientVisible: true
    enabled: true
    default: "on"

  - key: search-ranking
    type: string
    name: Search ranking
    description: The model that orders search results.
    owner: search
    enabled: true
    variants: {popularity: popularity, personalized: personalized}
    "off": popularity
    default:
      split: {popularity: 80%, personalized: 20%}

  - key: search-results-layout
    type: object
    name: Search results layout
    description: Columns, page size and filters of the results page.
    owner: search
    clientVisible: true
    enabled: true
    variants:
      grid: {columns: 3, pageSize: 60, filters: [price, brand, colour]}
      list: {columns: 1, pageSize: 20, filters: [price, brand]}
    "off": list
    rules:
      - {id: phones, if: [{attribute: device, operator: in, values: [phone]}], then: list}
    default: grid
