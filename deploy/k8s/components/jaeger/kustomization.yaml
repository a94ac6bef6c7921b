# One Jaeger, which keeps recent traces in memory. All processes export their spans to it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - jaeger.yaml
components:
  - ../../../compose/jaeger
configMapGenerator:
  - name: muster-settings
    behavior: merge
    literals:
      - OTEL_EXPORTER_OTLP_ENDPOINT=http://muster-jaeger:4318
