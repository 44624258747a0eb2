{{- if include "curvefs.hasController" . }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-controller
  namespace: {{ .Release.Namespace }}
spec:
  replicas: 1
  selector:
    matchLabels:
      {{- include "curvefs.labels" (list . "controller") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "curvefs.labels" (list . "controller") | nindent 8 }}
        {{- range $key, $value := .Values.controller.podLabels }}
        {{ quote $key }}: {{ quote $value }}
        {{- end }}
    spec:
      serviceAccountName: {{ .Release.Name }}-controller
      priorityClassName: {{ .Values.controller.priorityClassName | quote }}
      {{- include "curvefs.placement" (list . .Values.controller) | nindent 6 }}
      # Only the driver's user can use the socket, so the sidecars run as that user.
      securityContext: {runAsUser: 0}
      containers:
        - name: driver
          {{- include "curvefs.image" . | nindent 10 }}
          args:
            - csi
            - --role=controller
            - --endpoint=/csi/csi.sock
            {{- include "curvefs.arguments" . | nindent 12 }}
          env:
            - {{ include "curvefs.metaVariable" . }}
            {{- range .Values.controller.env }}
            - {{ toJson . }}
            {{- end }}
          {{- with .Values.controller.envFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          resources: {{ toJson .Values.controller.resources }}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            {{- if (.Values.mounter.s3Ca).configMap }}
            - {name: s3-ca, mountPath: /etc/curvefs/s3-ca.pem, subPath: s3-ca.pem, readOnly: true}
            {{- end }}
        - name: provisioner
          {{- include "curvefs.sidecar" (list . .Values.sidecars.provisioner) | nindent 10 }}
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=120s, --worker-threads=10]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        - name: resizer
          {{- include "curvefs.sidecar" (list . .Values.sidecars.resizer) | nindent 10 }}
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=120s, --handle-volume-inuse-error=false]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        {{- if (.Values.snapshots).enabled }}
        {{- $image := .Values.sidecars.snapshotter | default "registry.k8s.io/sig-storage/csi-snapshotter:v8.2.0" }}
        - name: snapshotter
          {{- include "curvefs.sidecar" (list . $image) | nindent 10 }}
          args: [--csi-address=/csi/csi.sock, --leader-election, --timeout=120s]
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        {{- end }}
      volumes:
        - {name: socket, emptyDir: {}}
        {{- if (.Values.mounter.s3Ca).configMap }}
        - {{ include "curvefs.s3CaVolume" .Values.mounter.s3Ca }}
        {{- end }}
{{- end }}
