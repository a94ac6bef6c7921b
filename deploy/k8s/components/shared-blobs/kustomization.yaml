# A volume as the blob store. Pods on several nodes need the access mode ReadWriteMany, or the component external-blobs.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
resources:
  - claim.yaml
configMapGenerator:
  - name: muster-settings
    behavior: merge
    literals:
      - MUSTER_BLOBS=file:///var/lib/muster/blobs
patches:
  - target: { kind: Deployment, labelSelector: 'app.kubernetes.io/part-of=muster,app.kubernetes.io/component!=topology' }
    patch: |-
      - op: add
        path: /spec/template/spec/volumes/-
        value: { name: blobs, persistentVolumeClaim: { claimName: muster-blobs } }
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: { name: blobs, mountPath: /var/lib/muster/blobs }
      - op: add
        path: /spec/template/spec/securityContext/fsGroupChangePolicy
        value: OnRootMismatch
