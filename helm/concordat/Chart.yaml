apiVersion: v2
name: concordat
description: A distributed transaction coordinator with a replicated decision log
type: application
version: 0.10.0
appVersion: "0.10.0"
# Ordinals that start at 1 and the pod-index label give every pod its node id without a shell.
kubeVersion: ">=1.28.0-0"
