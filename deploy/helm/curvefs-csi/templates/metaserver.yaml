{{- if (.Values.metaserver).enabled }}
{{- $values := .Values.metaserver }}
{{- $name := printf "%s-metaserver" .Release.Name }}
{{- $httpPort := $values.metricsPort | default 6702 }}
{{- $peers := list }}
{{- range $i, $address := splitList "," (include "curvefs.metaservers" .) }}
{{- $peers = append $peers (printf "%d=%s" (add1 $i) $address) }}
{{- end }}
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "curvefs.labels" (list . "metaserver") | nindent 4 }}
spec:
  clusterIP: None
  # A server needs its peers to become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "curvefs.labels" (list . "metaserver") | nindent 4 }}
  ports: [{name: rpc, port: 6700}, {name: raft, port: 6701}{{ with $values.metricsPort }}, {name: metrics, port: {{ . }}}{{ end }}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
spec:
  minAvailable: 2
  selector:
    matchLabels:
      {{- include "curvefs.labels" (list . "metaserver") | nindent 6 }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
spec:
  serviceName: {{ $name }}
  replicas: 3
  # A pod's number is its server id.
  ordinals: {start: 1}
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "curvefs.labels" (list . "metaserver") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "curvefs.labels" (list . "metaserver") | nindent 8 }}
        {{- with $values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with $values.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      serviceAccountName: {{ $name }}
      priorityClassName: {{ $values.priorityClassName | quote }}
      {{- include "curvefs.placement" (list . $values) | nindent 6 }}
      securityContext: {{ toJson $values.podSecurityContext }}
      affinity:
        podAntiAffinity:
          {{- with $values.antiAffinityKey }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: {{ quote . }}
              labelSelector:
                matchLabels:
                  {{- include "curvefs.labels" (list $ "metaserver") | nindent 18 }}
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: topology.kubernetes.io/zone
                labelSelector:
                  matchLabels:
                    {{- include "curvefs.labels" (list . "metaserver") | nindent 20 }}
      containers:
        - name: metaserver
          command: [curvefs-chart, metaserver, /data/metaserver]
          args:
            - --listen=0.0.0.0:6700
            - --metrics={{ if $values.metricsPort }}0.0.0.0{{ else }}127.0.0.1{{ end }}:{{ $httpPort }}
            - --peers={{ join "," $peers }}
            {{- range $values.options }}
            - {{ quote . }}
            {{- end }}
          {{- include "curvefs.metaserverContainer" . | nindent 10 }}
            {{- range $values.env }}
            - {{ toJson . }}
            {{- end }}
          {{- with $values.envFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          {{- with $values.metricsPort }}
          ports: [{name: metrics, containerPort: {{ . }}}]
          {{- end }}
          # Runs in the pod, because the port of /ready also serves the metrics.
          readinessProbe:
            exec: {command: [curl, -fsS, -m, "4", --noproxy, "*", "http://127.0.0.1:{{ $httpPort }}/ready"]}
            # The pause of a rollout. Before Kubernetes 1.34, parallel pods ignore the StatefulSet's own setting for it.
            initialDelaySeconds: {{ $values.minReadySeconds | int }}
            periodSeconds: 5
            timeoutSeconds: 5
          resources: {{ toJson $values.resources }}
          volumeMounts:
            - {name: data, mountPath: /data}
            {{- if (.Values.mounter.s3Ca).configMap }}
            - {name: s3-ca, mountPath: /etc/curvefs/s3-ca.pem, subPath: s3-ca.pem, readOnly: true}
            {{- end }}
        - name: token-publisher
          command: [curvefs-chart, publish-tokens]
          {{- include "curvefs.metaserverContainer" . | nindent 10 }}
          resources: {{ include "curvefs.sidecarResources" . }}
          volumeMounts:
            - {name: data, mountPath: /data, readOnly: true}
      {{- if (.Values.mounter.s3Ca).configMap }}
      volumes:
        - {{ include "curvefs.s3CaVolume" .Values.mounter.s3Ca }}
      {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $values.storageClassName }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources: {requests: {storage: {{ quote $values.size }}}}
{{- end }}

{{- /* Ends with the environment, so that a caller can extend it. */}}
{{- define "curvefs.metaserverContainer" -}}
image: {{ .Values.metaserver.image | default .Values.image | quote }}
{{- include "curvefs.pullPolicy" . }}
securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
env:
  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: ADMIN_SECRET, value: {{ .Release.Name }}-admin-tokens}
  - {name: XDG_CONFIG_HOME, value: /data/config}
  - {{ include "curvefs.metaVariable" . }}
{{- end }}
