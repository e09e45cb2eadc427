apiVersion: v2
name: flotilla
description: A Kafka-compatible event-streaming cluster
type: application
version: 0.7.0
appVersion: "0.7.0"
kubeVersion: ">=1.30.0-0"
keywords: [kafka, streaming]
