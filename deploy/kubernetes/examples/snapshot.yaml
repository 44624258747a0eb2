# A snapshot of the claim in dynamic.yaml, and a new claim with its contents. Needs the chart's snapshots.enabled.
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshot
metadata:
  name: checkpoints-v1
spec:
  volumeSnapshotClassName: curvefs
  source: {persistentVolumeClaimName: checkpoints}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: checkpoints-restored
spec:
  storageClassName: curvefs
  dataSource: {apiGroup: snapshot.storage.k8s.io, kind: VolumeSnapshot, name: checkpoints-v1}
  accessModes: [ReadWriteMany]
  resources:
    requests: {storage: 10Gi}
