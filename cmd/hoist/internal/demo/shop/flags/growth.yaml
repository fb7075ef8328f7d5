flags:
  - key: buy-button-colour
    type: string
    name: Buy button colour
    description: The colour of the button on product pages.
    owner: growth
    tags: [experiment]
    clientVisible: true
    enabled: true
    variants: {red: "#c5221f", blue: "#1357c8"}
    "off": red
    default: red

  - key: product-photo-layout
    type: string
    name: Photo layout
    description: Shows a product's photos as a carousel or all at once.
    owner: growth
    tags: [experiment]
    clientVisible: true
    enabled: true
    variants: {carousel: carousel, gallery: gallery}
    "off": carousel
    default: carousel

  - key: flash-sale-banner
    type: boolean
    name: Flash sale banner
    description: Announces the next sale on the home page. A schedule turns it on.
    owner: growth
    tags: [campaign]
    clientVisible: true
    default: "on"

  - key: gift-cards
    type: boolean
    name: Gift cards
    description: Sells and redeems digital gift cards.
    owner: growth
    clientVisible: true
    default: "on"

  - key: loyalty-points
    type: boolean
    name: Loyalty points
    description: Members collect one point for each euro that they spend.
    owner: growth
    enabled: true
    rules:
      - {id: members, if: [{attribute: plan, operator: in, values: [plus, business]}], then: "on"}
    default: "off"
