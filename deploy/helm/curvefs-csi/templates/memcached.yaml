{{- define "curvefs.memcached" -}}
{{- $values := .Values.memcached -}}
{{ include "curvefs.image" . }}
resources: {{ toJson $values.resources }}
env:
  - name: LISTEN
    {{- if eq (required "set memcached.listen to nodeIP or an address: memcached has no authentication" $values.listen) "nodeIP" }}
    valueFrom: {fieldRef: {fieldPath: status.hostIP}}
    {{- else }}
    value: {{ quote $values.listen }}
    {{- end }}
  - {name: PORT, value: {{ quote $values.port }}}
  - {name: MEMORY, value: {{ quote $values.memory }}}
  - {name: OPTIONS, value: {{ quote $values.options }}}
  - name: SSD
    value: "{{ range $i, $ssd := $values.ssds }}{{ if $i }},{{ end }}/ssd/{{ $i }}:{{ required "set the size of each of memcached.ssds" $ssd.size }}{{ end }}"
volumeMounts:
  {{- range $i, $ssd := $values.ssds }}
  - {name: ssd-{{ $i }}, mountPath: /ssd/{{ $i }}}
  {{- end }}
{{- end }}
{{- if .Values.memcached.enabled }}
# The servers of the shared cache. A restart empties a server, so a pod is upgraded only when it is deleted.
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ .Release.Name }}-memcached
  namespace: {{ .Release.Namespace }}
spec:
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels:
      {{- include "curvefs.labels" (list . "memcached") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "curvefs.labels" (list . "memcached") | nindent 8 }}
    spec:
      automountServiceAccountToken: false
      # A server's address decides which blocks it holds, so it must outlive the pod.
      hostNetwork: true
      {{- include "curvefs.placement" (list . .Values.memcached) | nindent 6 }}
      securityContext: {seccompProfile: {type: RuntimeDefault}}
      initContainers:
        - name: prepare
          command: [/usr/lib/curvefs/bin/run-memcached, --prepare, {{ .Values.memcached.user | int | quote }}]
          {{- include "curvefs.memcached" . | nindent 10 }}
          securityContext:
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL], add: [CHOWN, DAC_OVERRIDE]}
      containers:
        - name: memcached
          command: [/usr/lib/curvefs/bin/run-memcached]
          {{- include "curvefs.memcached" . | nindent 10 }}
          securityContext:
            runAsUser: {{ .Values.memcached.user | int }}
            runAsGroup: {{ .Values.memcached.user | int }}
            runAsNonRoot: true
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
      volumes:
        {{- range $i, $ssd := .Values.memcached.ssds }}
        - {name: ssd-{{ $i }}, hostPath: {path: {{ required "set the path of each of memcached.ssds" $ssd.path | quote }}, type: Directory}}
        {{- end }}
{{- end }}
