# The node service. It holds no mount, so it may be restarted and upgraded at any time.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-node
  namespace: {{ .Release.Namespace }}
spec:
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: {{ .Values.node.maxUnavailable | default 1 }}}}
  selector:
    matchLabels:
      {{- include "curvefs.labels" (list . "node") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "curvefs.labels" (list . "node") | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      priorityClassName: {{ .Values.node.priorityClassName | quote }}
      {{- include "curvefs.placement" (list . .Values.node) | nindent 6 }}
      securityContext: {runAsUser: 0}
      containers:
        - name: driver
          {{- include "curvefs.image" . | nindent 10 }}
          args:
            - csi
            - --role=node
            - --endpoint=/csi/csi.sock
            - --mounter=/csi/mounter.sock
            - --node-id=$(NODE_NAME)
            {{- if not .Values.sidecars.registrar }}
            - --registration-dir={{ .Values.kubeletDir }}/plugins_registry
            {{- end }}
            {{- include "curvefs.arguments" . | nindent 12 }}
          env:
            - {name: NODE_NAME, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {{ include "curvefs.metaVariable" . }}
          resources: {{ toJson .Values.node.resources }}
          securityContext: {privileged: true}
          volumeMounts:
            - {name: sockets, mountPath: /csi}
            - {name: kubelet, mountPath: {{ .Values.kubeletDir | quote }}, mountPropagation: Bidirectional}
        {{- if .Values.sidecars.registrar }}
        - name: registrar
          {{- include "curvefs.sidecar" (list . .Values.sidecars.registrar) | nindent 10 }}
          args:
            - --csi-address=/csi/csi.sock
            - --kubelet-registration-path={{ include "curvefs.sockets" . }}/csi.sock
          volumeMounts:
            - {name: sockets, mountPath: /csi}
            - {name: registration, mountPath: /registration}
        {{- end }}
      volumes:
        - {name: sockets, hostPath: {path: {{ include "curvefs.sockets" . | quote }}, type: DirectoryOrCreate}}
        - {name: kubelet, hostPath: {path: {{ .Values.kubeletDir | quote }}, type: Directory}}
        {{- if .Values.sidecars.registrar }}
        - {name: registration, hostPath: {path: "{{ .Values.kubeletDir }}/plugins_registry", type: Directory}}
        {{- end }}
