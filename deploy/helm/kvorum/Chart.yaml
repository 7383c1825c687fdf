apiVersion: v2
name: kvorum
description: A Kafka-compatible cluster
type: application
version: 0.11.0
appVersion: 0.11.0
kubeVersion: ">=1.28.0-0" # node ids come from the label apps.kubernetes.io/pod-index
