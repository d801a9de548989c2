apiVersion: v2
name: shop
description: The example shop of Concordat, with its databases and a broker
type: application
version: 0.10.0
appVersion: "0.10.0"
kubeVersion: ">=1.28.0-0"
# charts/concordat is a link, so a clone needs no `helm dependency build`.
dependencies:
  - name: concordat
    version: 0.10.0
