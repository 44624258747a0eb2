apiVersion: v2
name: curvefs-csi
description: CSI driver that provides CurveFS directories as Kubernetes volumes
type: application
version: 0.1.0
