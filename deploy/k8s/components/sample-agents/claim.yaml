# The agents pass paths to each other. Pods on several nodes need the access mode ReadWriteMany.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: muster-work
spec:
  accessModes: [ReadWriteOnce]
  resources: { requests: { storage: 10Gi } }
