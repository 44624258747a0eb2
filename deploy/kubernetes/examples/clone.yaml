# A writable copy of the claim in dynamic.yaml, which may be in use.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: checkpoints-clone
spec:
  storageClassName: curvefs
  dataSource: {kind: PersistentVolumeClaim, name: checkpoints}
  accessModes: [ReadWriteMany]
  resources:
    requests: {storage: 10Gi}
