# Builds the images, and tests the chart on a kind cluster.
name: Kubernetes

on:
  push:
    branches: [main]
  pull_request:
    paths: [Dockerfile, 'deploy/**', 'test/cluster/**', .github/workflows/kubernetes.yml]
  workflow_call:

permissions:
  contents: read

jobs:
  kind:
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: azure/setup-helm@v4
      - uses: helm/kind-action@v1
        with:
          cluster_name: kind
      - name: Build the images
        run: |
          version=$(jq -r .version package.json)
          docker build --target muster --tag "muster:$version" .
          docker build --target agents --tag "muster-agents:$version" .
          kind load docker-image "muster:$version" "muster-agents:$version"
      - run: npm run test:cluster -- kind-kind
