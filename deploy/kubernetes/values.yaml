# The values that curvefs-csi.yaml was rendered with. After a change of the chart, in deploy/:
#   helm template curvefs helm/curvefs-csi --namespace curvefs --values kubernetes/values.yaml > kubernetes/curvefs-csi.yaml
metaservers: [METASERVERS]
image: IMAGE
skipChecks: true
storageClass:
  fileSystem: FSNAME
