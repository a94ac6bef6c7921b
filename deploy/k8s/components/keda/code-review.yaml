# By what waits and by what runs. Over AMQP the broker tells of ready messages only, not of those that agents hold: these Prometheus knows.
# A pod that must go drains first: it takes nothing new, finishes what it has within MUSTER_DRAIN_MS, and hands back the rest.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: muster-agents-code-review
spec:
  scaleTargetRef: { name: muster-agents-code-review }
  # With 0, the first task after an idle period waits for a pod to start.
  minReplicaCount: 2
  maxReplicaCount: 50
  pollingInterval: 15
  cooldownPeriod: 300
  # While the broker does not answer, the pool stays as it is, but not below this.
  fallback: { failureThreshold: 4, replicas: 4, behavior: currentReplicasIfHigher }
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        scaleUp:
          stabilizationWindowSeconds: 0
          policies: [{ type: Percent, value: 100, periodSeconds: 30 }]
        # Slowly: one pod a minute, after ten minutes with less to do.
        scaleDown:
          stabilizationWindowSeconds: 600
          policies: [{ type: Pods, value: 1, periodSeconds: 60 }]
  triggers:
    - type: rabbitmq
      name: p0
      authenticationRef: { name: muster-broker }
      metadata:
        host: amqp://muster-rabbitmq.muster.svc:5672/
        protocol: amqp
        queueName: muster.task.code-review.p0
        mode: QueueLength
        value: '1'
    - type: rabbitmq
      name: p1
      authenticationRef: { name: muster-broker }
      metadata:
        host: amqp://muster-rabbitmq.muster.svc:5672/
        protocol: amqp
        queueName: muster.task.code-review.p1
        mode: QueueLength
        value: '4'
    - type: rabbitmq
      name: p2
      authenticationRef: { name: muster-broker }
      metadata:
        host: amqp://muster-rabbitmq.muster.svc:5672/
        protocol: amqp
        queueName: muster.task.code-review.p2
        mode: QueueLength
        value: '8'
    - type: rabbitmq
      name: p3
      authenticationRef: { name: muster-broker }
      metadata:
        host: amqp://muster-rabbitmq.muster.svc:5672/
        protocol: amqp
        queueName: muster.task.code-review.p3
        mode: QueueLength
        value: '20'
    # What the pool's agents hold: three of the four slots of each (WORKER_CONCURRENCY). No pod goes while the others could not hold what runs.
    # A pool without pods has no series, which counts as 0 while Prometheus scrapes the managers. Otherwise the empty result is an
    # error, and the pool does not shrink.
    - type: prometheus
      name: busy
      metadata:
        serverAddress: http://prometheus-operated.monitoring.svc:9090
        query: sum(muster_agent_busy_slots{agent=~"muster-agents-code-review-.+"}) or 0 * max(agent_registry_size)
        threshold: '3'
        ignoreNullValues: 'false'
