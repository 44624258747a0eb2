# The chart's values for one small node without the controller's sidecar images.
image: localhost/curvefs:test
imagePullPolicy: Never
controller: {enabled: false}
metaserver:
  enabled: true
  antiAffinityKey: ""
  minReadySeconds: 5
  resources:
    requests: {cpu: 200m, memory: 512Mi}
fileSystem: {name: train, bucket: bucket, endpoint: "http://10.1.0.1:9000", keysSecret: bucket-keys}
mounter:
  metricsPort: 9567
  resources:
    requests: {cpu: 200m, memory: 2Gi}
