apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: muster-blobs
  labels: { app.kubernetes.io/part-of: muster }
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 20Gi } }
