# The mount processes of a node run in this pod. In a rollout, the new pod takes them over and only then becomes ready.
# Deleting a pod that has no successor ends its mounts, so it has no liveness probe.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-mounter
  namespace: {{ .Release.Namespace }}
spec:
  updateStrategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}
  selector:
    matchLabels:
      {{- include "curvefs.labels" (list . "mounter") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "curvefs.labels" (list . "mounter") | nindent 8 }}
        {{- with .Values.mounter.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.mounter.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- with .Values.mounter.serviceAccountName }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      priorityClassName: {{ .Values.node.priorityClassName | quote }}
      terminationGracePeriodSeconds: 120
      # Mounts survive a restart of the pod network, and 'curvefs clients' lists them under the node's name.
      hostNetwork: true
      dnsPolicy: ClusterFirstWithHostNet
      # A mount sees the groups, capabilities and signals only of callers in its own pid namespace or below.
      hostPID: true
      {{- include "curvefs.placement" (list . .Values.node) | nindent 6 }}
      containers:
        - name: mounter
          image: {{ include "curvefs.image" . }}
          command: [curvefs-mounter]
          args:
            - --endpoint=/csi/mounter.sock
            - --handover-dir=/run/curvefs-csi
            - --ready-file=/tmp/ready
            {{- include "curvefs.arguments" . | nindent 12 }}
            {{- with .Values.mounter.cacheFree }}
            - -o
            - "cache_free={{ . }}"
            {{- end }}
            {{- range .Values.mounter.mountOptions }}
            - -o
            - {{ quote . }}
            {{- end }}
          {{- with .Values.mounter.env }}
          env: {{ toJson . }}
          {{- end }}
          {{- with .Values.mounter.envFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          # A rollout deletes an old pod at once if it is not ready, so a slow probe must not change that state.
          readinessProbe: {exec: {command: [test, -e, /tmp/ready]}, periodSeconds: 5, timeoutSeconds: 30, failureThreshold: 1000}
          resources: {{ toJson .Values.mounter.resources }}
          securityContext: {privileged: true}
          volumeMounts:
            - {name: sockets, mountPath: /csi}
            - {name: kubelet, mountPath: {{ .Values.kubeletDir | quote }}, mountPropagation: Bidirectional}
            - {name: cache, mountPath: /var/cache/curvefs}
            - {name: state, mountPath: /var/lib/curvefs-csi}
            - {name: handover, mountPath: /run/curvefs-csi}
            {{- if (.Values.mounter.s3Ca).configMap }}
            - {name: s3-ca, mountPath: /etc/curvefs/s3-ca.pem, subPath: s3-ca.pem, readOnly: true}
            {{- end }}
            {{- range .Values.mounter.extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - {name: sockets, hostPath: {path: {{ include "curvefs.sockets" . | quote }}, type: DirectoryOrCreate}}
        - {name: kubelet, hostPath: {path: {{ .Values.kubeletDir | quote }}, type: Directory}}
        - {name: cache, hostPath: {path: {{ .Values.mounter.cacheDir | quote }}, type: DirectoryOrCreate}}
        - {name: state, hostPath: {path: {{ .Values.mounter.stateDir | quote }}, type: DirectoryOrCreate}}
        - {name: handover, hostPath: {path: "{{ .Values.mounter.runDir | default "/run" }}/{{ .Values.driverName }}", type: DirectoryOrCreate}}
        {{- with .Values.mounter.s3Ca }}
        {{- if .configMap }}
        - {name: s3-ca, configMap: {name: {{ quote .configMap }}, items: [{key: {{ quote .key }}, path: s3-ca.pem}]}}
        {{- end }}
        {{- end }}
        {{- range .Values.mounter.extraVolumes }}
        - {{ toJson . }}
        {{- end }}
