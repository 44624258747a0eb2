# docs/operating/kubernetes.md describes the components.

# Required unless metaserver.enabled: the metaservers of the one cluster that this release serves, as HOST:PORT.
metaservers: []
# The site of the nodes, which every file system that they mount must have; see docs/operating/sites.md.
site: ""
# Required: the image built from deploy/Dockerfile, as REGISTRY/curvefs:TAG.
image: ""
imagePullSecrets: []
# For all containers. If empty, the default of Kubernetes applies.
imagePullPolicy: ""

# A release for a second cluster needs another name, and another mounter.stateDir.
driverName: csi.curvefs.io
kubeletDir: /var/lib/kubelet
# The secret in the release's namespace whose key "token" the storage class uses; empty if authentication is disabled.
tokenSecret: curvefs-token
# Creates the ResourceQuota that GKE requires for pods of the system priority classes.
priorityQuota: true
# Omits the jobs that check the mounter's options before an upgrade, and that no pod uses a volume before an uninstallation.
skipChecks: false

# Three metaservers in the release; see docs/operating/kubernetes.md.
metaserver:
  enabled: false
  # If empty, the image above.
  image: ""
  # The claim of each server. Use SSDs. An empty name selects the default class. Neither value can be changed later.
  storageClassName: ""
  size: 100Gi
  # The servers' nodes must differ in this label. If empty, servers may share a node.
  antiAffinityKey: kubernetes.io/hostname
  # A server is not ready for this long after its start. That pauses a rollout, so that DNS caches drop a pod's old address.
  minReadySeconds: 60
  # A port on which all pods can read the servers' metrics, such as 6702, without authentication. 0 disables it.
  metricsPort: 0
  # Further options of 'curvefs metaserver', such as --block-cache-mib=1024.
  options: []
  env: []
  envFrom: []
  podLabels: {}
  podAnnotations: {}
  serviceAccountAnnotations: {}
  # fsGroup does not apply to hostPath volumes: make those writable by this user.
  podSecurityContext: {runAsUser: 65534, runAsGroup: 65534, fsGroup: 65534, fsGroupChangePolicy: OnRootMismatch}
  priorityClassName: system-cluster-critical
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: []
  # The heap is an eighth of the memory limit, and at least 512 MiB.
  resources:
    requests: {cpu: 500m, memory: 4Gi}
    limits: {memory: 4Gi}

# With metaserver.enabled: a job creates this file system unless it exists, and stores a token for it in tokenSecret.
fileSystem:
  name: ""
  bucket: ""
  # If empty, AWS and us-east-1.
  endpoint: ""
  region: ""
  # An existing secret with the keys access-key and secret-key. If empty, each pod uses the AWS credential chain.
  keysSecret: ""
  # Further options of 'curvefs fs create', such as --trash=7d or --backup-interval=30m. --share-keys also applies to the token.
  options: []

# The chart's jobs. They use the controller's nodeSelector and tolerations.
jobs:
  resources:
    requests: {cpu: 100m, memory: 256Mi}

storageClass:
  # If empty, fileSystem.name. Without either, no storage class is created.
  fileSystem: ""
  name: curvefs
  reclaimPolicy: Delete
  # directory, mode, uid, gid, inodes. Kubernetes cannot change these or reclaimPolicy: delete the class before the upgrade.
  parameters: {}
  mountOptions: []

# VolumeSnapshots; see docs/operating/kubernetes.md. Claims can be cloned without this.
snapshots:
  # Adds the snapshotter and a VolumeSnapshotClass. The cluster must have the snapshot CRDs and the snapshot controller.
  enabled: false
  # If empty, no class is created.
  className: curvefs
  deletionPolicy: Delete

controller:
  # If false, there are only static volumes: no controller, provisioner, resizer or storage class.
  enabled: true
  # Snapshots and clones write to the bucket. These supply a proxy, or credentials if the file system stores no keys.
  env: []
  envFrom: []
  podLabels: {}
  serviceAccountAnnotations: {}
  priorityClassName: system-cluster-critical
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: []
  resources:
    requests: {cpu: 100m, memory: 512Mi}

# Where the node service and the mounter run.
node:
  # The number or percentage of node services that a rollout replaces at a time.
  maxUnavailable: 1
  priorityClassName: system-node-critical
  nodeSelector: {kubernetes.io/os: linux}
  tolerations:
    - operator: Exists
  resources:
    requests: {cpu: 100m, memory: 256Mi}

mounter:
  # The number or percentage of nodes on which a rollout replaces the mounter at a time.
  maxSurge: 1
  # How long a deleted mounter keeps its mounts running for a successor. This is the time for repairing a stalled rollout.
  handoverWaitSeconds: 21600
  # A port on all addresses of the node for the metrics of its mounts, such as 9567, without authentication. 0 disables it.
  metricsPort: 0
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
  # The metaservers and the controller use it too.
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
  # Divides the memory request among the node's mounts. If false, each sizes itself from the memory of the node.
  fitMountsToRequest: true
  # Covers all mounts on the node. With a memory limit, the kernel may kill all of them at once.
  # On a busy node the mounts get only the CPU that is requested here. Request 2 to 4 cores for each GB/s, and set no CPU limit.
  resources:
    requests: {cpu: 1000m, memory: 4Gi}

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
  # For each sidecar, including the metaservers' token publisher.
  resources:
    requests: {cpu: 10m, memory: 32Mi}
  provisioner: registry.k8s.io/sig-storage/csi-provisioner:v5.3.0
  resizer: registry.k8s.io/sig-storage/csi-resizer:v1.14.0
  snapshotter: registry.k8s.io/sig-storage/csi-snapshotter:v8.2.0
  # An image of csi-node-driver-registrar. If empty, the node service registers itself with the kubelet.
  registrar: ""
