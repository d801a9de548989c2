tls: {existingSecret: certificates}
acceptUnencryptedTraffic: true
access: {existingSecret: callers, operatorTokenSecret: operator, groupSecret: group}
backup: {enabled: true, existingClaim: saved}
restore: {file: shop-latest.state}
