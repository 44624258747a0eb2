# The mount processes of a node run in this pod and stop with it. It is therefore never replaced automatically: it has no probe, and
# is upgraded only when it is deleted. Drain the node first.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-mounter
  namespace: {{ .Release.Namespace }}
spec:
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels:
      {{- include "curvefs.labels" (list . "mounter") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "curvefs.labels" (list . "mounter") | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      priorityClassName: system-node-critical
      terminationGracePeriodSeconds: 120
      # Mounts survive a restart of the pod network, and 'curvefs clients' lists them under the node's name.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      {{- include "curvefs.placement" (list . .Values.node) | nindent 6 }}
      containers:
        - name: mounter
          image: {{ include "curvefs.image" . }}
          command: [curvefs-mounter]
          args:
            - --endpoint=/csi/mounter.sock
            {{- include "curvefs.arguments" . | nindent 12 }}
            {{- range .Values.mounter.mountOptions }}
            - -o
            - {{ quote . }}
            {{- end }}
          resources: {{ toJson .Values.mounter.resources }}
          securityContext: {privileged: true}
          volumeMounts:
            - {name: sockets, mountPath: /csi}
            - {name: kubelet, mountPath: {{ .Values.kubeletDir | quote }}, mountPropagation: Bidirectional}
            - {name: cache, mountPath: /var/cache/curvefs}
            - {name: state, mountPath: /var/lib/curvefs-csi}
      volumes:
        - {name: sockets, hostPath: {path: {{ include "curvefs.sockets" . | quote }}, type: DirectoryOrCreate}}
        - {name: kubelet, hostPath: {path: {{ .Values.kubeletDir | quote }}, type: Directory}}
        - {name: cache, hostPath: {path: {{ .Values.mounter.cacheDir | quote }}, type: DirectoryOrCreate}}
        - {name: state, hostPath: {path: {{ .Values.mounter.stateDir | quote }}, type: DirectoryOrCreate}}
