# The chart generates all certificates, tokens and secrets.
access:
  generate: true
  services:
    order: order.shop.svc
backup:
  enabled: true
