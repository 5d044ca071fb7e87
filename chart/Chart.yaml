apiVersion: v2
name: moldau
description: A Kafka-compatible broker
type: application
version: 0.9.0
appVersion: 0.9.0
kubeVersion: ">=1.27.0-0"
keywords: [kafka, broker, streaming]
