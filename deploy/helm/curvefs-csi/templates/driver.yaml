apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: {{ .Values.driverName }}
spec:
  attachRequired: false
  # The kubelet would change the owner of every file at each start of a pod.
  fsGroupPolicy: None
  # Each republish call replaces a mount that has died.
  requiresRepublish: true
  volumeLifecycleModes: [Persistent]
