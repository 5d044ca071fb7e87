apiVersion: v2
name: moldau
description: A Kafka-compatible broker
type: application
version: 0.8.0
appVersion: 0.8.0
kubeVersion: ">=1.27.0-0"
keywords: [kafka, broker, streaming]
