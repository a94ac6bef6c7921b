# Scales on the running tasks, and on those that more pods would start. Both numbers come from Prometheus. A
# terminating pod drains: it accepts no new tasks, finishes its tasks within MUSTER_DRAIN_MS, and hands back the rest.
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: muster-agents-code-review
spec:
  scaleTargetRef: { name: muster-agents-code-review }
  # With 0, the first task after an idle period waits for a pod to start.
  minReplicaCount: 2
  maxReplicaCount: 50
  # While RabbitMQ is unavailable, the pool keeps its current size, or this size if that is larger.
  fallback: { failureThreshold: 4, replicas: 4, behavior: currentReplicasIfHigher }
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        scaleUp:
          stabilizationWindowSeconds: 0
          policies: [{ type: Percent, value: 100, periodSeconds: 30 }]
        # Scale down by one pod per minute, after ten minutes of lower load.
        scaleDown:
          stabilizationWindowSeconds: 600
          policies: [{ type: Pods, value: 1, periodSeconds: 60 }]
  triggers:
    # The queues only start a first pod, for published tasks that no manager has stored yet.
    - type: rabbitmq
      name: p0
      authenticationRef: { name: muster-broker }
      metadata:
        host: amqp://muster-rabbitmq.muster.svc:5672/
        protocol: amqp
        queueName: muster.task.code-review.p0
        mode: QueueLength
        value: '1000000000'
    - type: rabbitmq
      name: p1
      authenticationRef: { name: muster-broker }
      metadata:
        host: amqp://muster-rabbitmq.muster.svc:5672/
        protocol: amqp
        queueName: muster.task.code-review.p1
        mode: QueueLength
        value: '1000000000'
    - type: rabbitmq
      name: p2
      authenticationRef: { name: muster-broker }
      metadata:
        host: amqp://muster-rabbitmq.muster.svc:5672/
        protocol: amqp
        queueName: muster.task.code-review.p2
        mode: QueueLength
        value: '1000000000'
    - type: rabbitmq
      name: p3
      authenticationRef: { name: muster-broker }
      metadata:
        host: amqp://muster-rabbitmq.muster.svc:5672/
        protocol: amqp
        queueName: muster.task.code-review.p3
        mode: QueueLength
        value: '1000000000'
    # The queues of diagnose and apply_fix are not watched, because the infrastructure agent serves them too.
    - type: rabbitmq
      name: review-pr-p0
      authenticationRef: { name: muster-broker }
      metadata:
        host: amqp://muster-rabbitmq.muster.svc:5672/
        protocol: amqp
        queueName: muster.task.review_pr.p0
        mode: QueueLength
        value: '1000000000'
    - type: rabbitmq
      name: review-pr-p1
      authenticationRef: { name: muster-broker }
      metadata:
        host: amqp://muster-rabbitmq.muster.svc:5672/
        protocol: amqp
        queueName: muster.task.review_pr.p1
        mode: QueueLength
        value: '1000000000'
    - type: rabbitmq
      name: review-pr-p2
      authenticationRef: { name: muster-broker }
      metadata:
        host: amqp://muster-rabbitmq.muster.svc:5672/
        protocol: amqp
        queueName: muster.task.review_pr.p2
        mode: QueueLength
        value: '1000000000'
    - type: rabbitmq
      name: review-pr-p3
      authenticationRef: { name: muster-broker }
      metadata:
        host: amqp://muster-rabbitmq.muster.svc:5672/
        protocol: amqp
        queueName: muster.task.review_pr.p3
        mode: QueueLength
        value: '1000000000'
    # If pools share these capabilities, also select the labels release and tags.
    - type: prometheus
      name: waiting
      # The default, but KEDA 2.17.0 refuses a fallback without it.
      metricType: AverageValue
      metadata:
        serverAddress: http://prometheus-operated.monitoring.svc:9090
        query: sum(max by (capability, release, tags) (muster_backlog_startable{capability=~"code-review|review_pr"})) or 0 * max(agent_registry_size)
        threshold: '8'
        ignoreNullValues: 'false'
    # Running tasks. The target is three of the four slots per pod (WORKER_CONCURRENCY), so the pool never shrinks below
    # the capacity that its running tasks need.
    # A pool without pods has no series, which counts as 0 while Prometheus scrapes the managers. Otherwise the empty result is an
    # error, and the pool does not shrink.
    - type: prometheus
      name: busy
      metadata:
        serverAddress: http://prometheus-operated.monitoring.svc:9090
        query: sum(muster_agent_busy_slots{agent=~"muster-agents-code-review-.+"}) or 0 * max(agent_registry_size)
        threshold: '3'
        ignoreNullValues: 'false'
