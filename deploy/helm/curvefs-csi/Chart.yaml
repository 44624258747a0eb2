apiVersion: v2
name: curvefs-csi
description: CSI driver that provides CurveFS directories as Kubernetes volumes
type: application
# As in pom.xml. bin/package adds the commit.
version: 0.10.0-SNAPSHOT
appVersion: 0.10.0-SNAPSHOT
