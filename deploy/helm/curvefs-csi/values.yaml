# docs/operating/kubernetes.md explains the parts.

# Required: the metaservers of the one cluster that this release serves, as HOST:PORT.
metaservers: []
# Required: what deploy/Dockerfile builds, as REGISTRY/curvefs:TAG.
image: ""
imagePullSecrets: []

# A release for a second cluster needs another name, and another mounter.stateDir.
driverName: csi.curvefs.io
kubeletDir: /var/lib/kubelet
# The secret in the release's namespace whose key "token" the storage class uses; empty for an open cluster.
tokenSecret: curvefs-token

storageClass:
  # Empty: no storage class is made.
  fileSystem: ""
  name: curvefs
  reclaimPolicy: Delete
  # directory, mode, uid, gid, inodes
  parameters: {}
  mountOptions: []

controller:
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: []
  resources:
    requests: {cpu: 10m, memory: 192Mi}

# Where the node service and the mounter run.
node:
  nodeSelector: {kubernetes.io/os: linux}
  tolerations:
    - operator: Exists
  resources:
    requests: {cpu: 10m, memory: 192Mi}

mounter:
  # Directories of the node: the disk cache of all its mounts; their logs and write-back journals.
  cacheDir: /var/cache/curvefs
  stateDir: /var/lib/curvefs-csi
  # Of all mounts; those of a volume prevail.
  mountOptions: []
  # All mounts of the node count here, up to 1 GiB each. At a memory limit the kernel may kill them all.
  resources:
    requests: {cpu: 100m, memory: 1Gi}

sidecars:
  provisioner: registry.k8s.io/sig-storage/csi-provisioner:v5.3.0
  resizer: registry.k8s.io/sig-storage/csi-resizer:v1.14.0
  registrar: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.14.0
