# What differs between the agents. pod.yaml adds the rest.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: muster-agents-feature-dev
  labels: { app.kubernetes.io/name: muster-agents-feature-dev, muster.dev/sample: agent }
spec:
  selector: { matchLabels: { app.kubernetes.io/name: muster-agents-feature-dev } }
  template:
    metadata:
      labels: { app.kubernetes.io/name: muster-agents-feature-dev }
    spec:
      containers:
        - name: agent
          args: [feature-dev, $(POD_NAME)]
          env:
            - { name: MUSTER_USER, value: muster.pool.muster-agents-feature-dev }
            - name: MUSTER_PASSWORD
              valueFrom: { secretKeyRef: { name: muster-users, key: MUSTER_POOL_MUSTER_AGENTS_FEATURE_DEV_PASSWORD } }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: muster-agents-infrastructure
  labels: { app.kubernetes.io/name: muster-agents-infrastructure, muster.dev/sample: agent }
spec:
  selector: { matchLabels: { app.kubernetes.io/name: muster-agents-infrastructure } }
  template:
    metadata:
      labels: { app.kubernetes.io/name: muster-agents-infrastructure }
    spec:
      containers:
        - name: agent
          args: [infrastructure, $(POD_NAME)]
          env:
            - { name: MUSTER_USER, value: muster.pool.muster-agents-infrastructure }
            - name: MUSTER_PASSWORD
              valueFrom: { secretKeyRef: { name: muster-users, key: MUSTER_POOL_MUSTER_AGENTS_INFRASTRUCTURE_PASSWORD } }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: muster-agents-cicd
  labels: { app.kubernetes.io/name: muster-agents-cicd, muster.dev/sample: agent }
spec:
  selector: { matchLabels: { app.kubernetes.io/name: muster-agents-cicd } }
  template:
    metadata:
      labels: { app.kubernetes.io/name: muster-agents-cicd }
    spec:
      containers:
        - name: agent
          args: [cicd, $(POD_NAME)]
          env:
            - { name: MUSTER_USER, value: muster.pool.muster-agents-cicd }
            - name: MUSTER_PASSWORD
              valueFrom: { secretKeyRef: { name: muster-users, key: MUSTER_POOL_MUSTER_AGENTS_CICD_PASSWORD } }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: muster-agents-documentation
  labels: { app.kubernetes.io/name: muster-agents-documentation, muster.dev/sample: agent }
spec:
  selector: { matchLabels: { app.kubernetes.io/name: muster-agents-documentation } }
  template:
    metadata:
      labels: { app.kubernetes.io/name: muster-agents-documentation }
    spec:
      containers:
        - name: agent
          args: [documentation, $(POD_NAME)]
          env:
            - { name: MUSTER_USER, value: muster.pool.muster-agents-documentation }
            - name: MUSTER_PASSWORD
              valueFrom: { secretKeyRef: { name: muster-users, key: MUSTER_POOL_MUSTER_AGENTS_DOCUMENTATION_PASSWORD } }
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: muster-agents-orchestrator
  labels: { app.kubernetes.io/name: muster-agents-orchestrator, muster.dev/sample: agent }
spec:
  selector: { matchLabels: { app.kubernetes.io/name: muster-agents-orchestrator } }
  template:
    metadata:
      labels: { app.kubernetes.io/name: muster-agents-orchestrator }
    spec:
      containers:
        - name: agent
          args: [orchestrator, $(POD_NAME)]
          env:
            - { name: MUSTER_USER, value: muster.pool.muster-agents-orchestrator }
            - name: MUSTER_PASSWORD
              valueFrom: { secretKeyRef: { name: muster-users, key: MUSTER_POOL_MUSTER_AGENTS_ORCHESTRATOR_PASSWORD } }
