apiVersion: v2
name: muster
description: A task queue, workflow engine and message bus for fleets of agents, on RabbitMQ and Redis.
type: application
version: 0.8.0-dev
appVersion: 0.8.0-dev
kubeVersion: '>=1.27.0-0'
