apiVersion: v2
name: sluice
description: A replicated log engine, with a port for Kafka's clients
type: application
version: 0.6.0
kubeVersion: ">=1.25.0-0"
