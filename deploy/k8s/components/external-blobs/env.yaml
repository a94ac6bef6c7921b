- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: MUSTER_BLOBS
    valueFrom: { secretKeyRef: { name: muster-blobs, key: MUSTER_BLOBS } }
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: AWS_ACCESS_KEY_ID
    valueFrom: { secretKeyRef: { name: muster-blobs, key: AWS_ACCESS_KEY_ID, optional: true } }
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: AWS_SECRET_ACCESS_KEY
    valueFrom: { secretKeyRef: { name: muster-blobs, key: AWS_SECRET_ACCESS_KEY, optional: true } }
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: AWS_REGION
    valueFrom: { secretKeyRef: { name: muster-blobs, key: AWS_REGION, optional: true } }
- op: add
  path: /spec/template/spec/containers/0/env/-
  value:
    name: AWS_ENDPOINT_URL_S3
    valueFrom: { secretKeyRef: { name: muster-blobs, key: AWS_ENDPOINT_URL_S3, optional: true } }
