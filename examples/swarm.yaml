swarm:
  type: parallel_investigation
  task: Find the cause of the slow checkout
  agents:
    - ops/metrics: { focus: Latency by endpoint }
    - ops/logs: { focus: Errors since the last release }
  coordination:
    share_findings: true
    avoid_duplicate_queries: true
    timeout: 10m
  synthesis:
    agent: ops/lead
    action: Name the root cause
