# The existing directory /datasets/imagenet of the file system "train", for readers.
apiVersion: v1
kind: PersistentVolume
metadata:
  name: imagenet
spec:
  storageClassName: ""
  accessModes: [ReadOnlyMany]
  capacity: {storage: 1Ti} # required by Kubernetes, but not enforced
  mountOptions: [immutable]
  csi:
    driver: csi.curvefs.io
    volumeHandle: train/datasets/imagenet
    nodeStageSecretRef: {name: curvefs-token, namespace: curvefs}
    nodePublishSecretRef: {name: curvefs-token, namespace: curvefs}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: imagenet
spec:
  storageClassName: ""
  volumeName: imagenet
  accessModes: [ReadOnlyMany]
  resources:
    requests: {storage: 1Ti}
