# docs/operating/kubernetes.md describes the components.

# Required: the metaservers of the one cluster that this release serves, as HOST:PORT.
metaservers: []
# Required: the image built from deploy/Dockerfile, as REGISTRY/curvefs:TAG.
image: ""
imagePullSecrets: []

# A release for a second cluster needs another name, and another mounter.stateDir.
driverName: csi.curvefs.io
kubeletDir: /var/lib/kubelet
# The secret in the release's namespace whose key "token" the storage class uses; empty if authentication is disabled.
tokenSecret: curvefs-token
# Creates the ResourceQuota that GKE requires for pods of the system priority classes.
priorityQuota: true

storageClass:
  # If empty, no storage class is created.
  fileSystem: ""
  name: curvefs
  reclaimPolicy: Delete
  # directory, mode, uid, gid, inodes
  parameters: {}
  mountOptions: []

controller:
  priorityClassName: system-cluster-critical
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: []
  resources:
    requests: {cpu: 10m, memory: 192Mi}

# Where the node service and the mounter run.
node:
  priorityClassName: system-node-critical
  nodeSelector: {kubernetes.io/os: linux}
  tolerations:
    - operator: Exists
  resources:
    requests: {cpu: 10m, memory: 192Mi}

mounter:
  # Host directories: the disk cache shared by all mounts, and their logs and write-back journals.
  cacheDir: /var/cache/curvefs
  stateDir: /var/lib/curvefs-csi
  # A host directory on a tmpfs. Its subdirectory driverName holds the mounts' tokens for the next mounter.
  runDir: /run
  # The free space that the disk cache leaves. By default the kubelet evicts pods below 15% on the disk of the images.
  cacheFree: 20%
  # Options for all mounts; a volume's own options take precedence.
  mountOptions: []
  # A ConfigMap in the release's namespace, and its key, with the PEM certificates of a private CA for S3.
  s3Ca: {configMap: "", key: ca.crt}
  # In the syntax of a pod. The mounts inherit the environment and see the volumes.
  env: []
  envFrom: []
  extraVolumes: []
  extraVolumeMounts: []
  podLabels: {}
  podAnnotations: {}
  # An existing service account in the release's namespace, such as one with a cloud identity.
  serviceAccountName: ""
  # Covers all mounts on the node, up to 1 GiB each plus memory_budget. With a memory limit, the kernel may kill all of them at once.
  resources:
    requests: {cpu: 100m, memory: 1Gi}

# Servers of the shared cache on the nodes' SSDs; see docs/operating/shared-cache.md.
memcached:
  enabled: false
  # Required: nodeIP for each node's primary address, or 0.0.0.0. memcached has no authentication: use a private network.
  listen: ""
  port: 11211
  # Existing host directories, as {path: /ssd1/cache, size: 3T}. If empty, the servers use only memory.
  ssds: []
  # Such as 8G. If empty, 2G plus 1G for each TiB of SSD.
  memory: ""
  # Further flags of memcached.
  options: ""
  # The user id of the servers and their files. Choose one that the nodes do not use otherwise.
  user: 11211
  nodeSelector: {kubernetes.io/os: linux}
  tolerations:
    - operator: Exists
  # Request the memory above plus 300 MiB. A limit would also count the page cache of the SSD files.
  resources:
    requests: {cpu: 500m, memory: 4Gi}

sidecars:
  provisioner: registry.k8s.io/sig-storage/csi-provisioner:v5.3.0
  resizer: registry.k8s.io/sig-storage/csi-resizer:v1.14.0
  registrar: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.14.0
