metaservers: []
image: ""
imagePullSecrets: []
driverName: csi.curvefs.io
kubeletDir: /var/lib/kubelet
tokenSecret: curvefs-token
priorityQuota: true
storageClass:
  fileSystem: ""
  name: curvefs
  reclaimPolicy: Delete
  parameters: {}
  mountOptions: []
controller:
  priorityClassName: system-cluster-critical
  nodeSelector: {kubernetes.io/os: linux}
  tolerations: []
  resources:
    requests: {cpu: 10m, memory: 192Mi}
node:
  priorityClassName: system-node-critical
  nodeSelector: {kubernetes.io/os: linux}
  tolerations:
    - operator: Exists
  resources:
    requests: {cpu: 10m, memory: 192Mi}
mounter:
  cacheDir: /var/cache/curvefs
  stateDir: /var/lib/curvefs-csi
  runDir: /run
  cacheFree: 20%
  mountOptions: []
  s3Ca: {configMap: "", key: ca.crt}
  env: []
  envFrom: []
  extraVolumes: []
  extraVolumeMounts: []
  podLabels: {}
  podAnnotations: {}
  serviceAccountName: ""
  resources:
    requests: {cpu: 100m, memory: 1Gi}
memcached:
  enabled: false
  listen: ""
  port: 11211
  ssds: []
  memory: ""
  options: ""
  user: 11211
  nodeSelector: {kubernetes.io/os: linux}
  tolerations:
    - operator: Exists
  resources:
    requests: {cpu: 500m, memory: 4Gi}
sidecars:
  provisioner: registry.k8s.io/sig-storage/csi-provisioner:v5.3.0
  resizer: registry.k8s.io/sig-storage/csi-resizer:v1.14.0
  registrar: registry.k8s.io/sig-storage/csi-node-driver-registrar:v2.14.0
