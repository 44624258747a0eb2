apiVersion: v2
name: curvefs-csi
description: Directories of CurveFS file systems as volumes of Kubernetes
type: application
version: 0.1.0
