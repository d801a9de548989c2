# The chart generates all certificates, tokens and secrets, and makes backups.
access:
  services: {order: order.shop.svc, payment: payment.team.svc}
  copyTo: {payment: team}
networkPolicy:
  egress: [{ports: [{port: 8080}]}]
