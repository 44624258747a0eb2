{{/* 'helm upgrade --reuse-values' omits the defaults of new values, so templates must accept their absence. */}}

{{- define "curvefs.image" -}}
image: {{ required "set image to the image built from deploy/Dockerfile" .Values.image | quote }}
{{- include "curvefs.pullPolicy" . }}
{{- end }}

{{- define "curvefs.pullPolicy" }}
{{- with .Values.imagePullPolicy }}
imagePullPolicy: {{ . }}
{{- end }}
{{- end }}

{{/* Takes the top context and the image. */}}
{{- define "curvefs.sidecar" -}}
image: {{ index . 1 }}
{{- include "curvefs.pullPolicy" (index . 0) }}
resources: {{ include "curvefs.sidecarResources" (index . 0) }}
{{- end }}

{{- define "curvefs.sidecarResources" -}}
{{ .Values.sidecars.resources | default dict | toJson }}
{{- end }}

{{/* Empty if the controller is disabled. */}}
{{- define "curvefs.hasController" -}}
{{ if dig "enabled" true .Values.controller }}true{{ end }}
{{- end }}

{{- define "curvefs.metaservers" -}}
{{- if not (.Values.metaserver).enabled -}}
{{ required "set metaservers to a list of HOST:PORT, or metaserver.enabled=true" (join "," .Values.metaservers) }}
{{- else if .Values.metaservers -}}
{{ fail "set either metaservers, for an existing cluster, or metaserver.enabled, for a new one" }}
{{- else -}}
{{- $name := printf "%s-metaserver" .Release.Name -}}
{{ range $i := until 3 }}{{ if $i }},{{ end }}{{ $name }}-{{ add1 $i }}.{{ $name }}.{{ $.Release.Namespace }}.svc:6700{{ end }}
{{- end }}
{{- end }}

{{- define "curvefs.metaVariable" -}}
{name: CURVEFS_META, value: {{ include "curvefs.metaservers" . | quote }}}
{{- end }}

{{/* Takes mounter.s3Ca. */}}
{{- define "curvefs.s3CaVolume" -}}
{name: s3-ca, configMap: {name: {{ quote .configMap }}, items: [{key: {{ quote .key }}, path: s3-ca.pem}]}}
{{- end }}

{{/* The arguments that all roles have. */}}
{{- define "curvefs.arguments" -}}
- --name={{ .Values.driverName }}
- --meta={{ include "curvefs.metaservers" . }}
{{- end }}

{{/* The node's directory with the sockets of the node service and the mounter. */}}
{{- define "curvefs.sockets" -}}
{{ .Values.kubeletDir }}/plugins/{{ .Values.driverName }}
{{- end }}

{{/* Takes the top context and the component. */}}
{{- define "curvefs.labels" -}}
app.kubernetes.io/name: curvefs-csi
app.kubernetes.io/instance: {{ (index . 0).Release.Name | quote }}
app.kubernetes.io/component: {{ index . 1 }}
{{- end }}

{{/* Takes the top context and the values of the pod. */}}
{{- define "curvefs.placement" -}}
nodeSelector: {{ toJson (index . 1).nodeSelector }}
tolerations: {{ toJson (index . 1).tolerations }}
{{- with (index . 0).Values.imagePullSecrets }}
imagePullSecrets: {{ toJson . }}
{{- end }}
{{- end }}

{{/* A hook, up to its container's command. Takes the top context, the name, the hook's events and the number of retries. */}}
{{- define "curvefs.job" -}}
{{- $top := index . 0 -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $top.Release.Name }}-{{ index . 1 }}
  namespace: {{ $top.Release.Namespace }}
  annotations:
    helm.sh/hook: {{ index . 2 }}
    {{- if eq (index . 1) "setup" }}
    {{- /* Its log can warn of backups in the bucket, so the job stays until its TTL. */}}
    helm.sh/hook-delete-policy: before-hook-creation
    helm.sh/hook-output-log-policy: hook-succeeded,hook-failed
    {{- else }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
    {{- end }}
spec:
  backoffLimit: {{ index . 3 }}
  activeDeadlineSeconds: 1800
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels:
        {{- include "curvefs.labels" . | nindent 8 }}
    spec:
      restartPolicy: Never
      {{- include "curvefs.placement" (list $top $top.Values.controller) | nindent 6 }}
      securityContext: {runAsUser: 65534, runAsGroup: 65534}
      containers:
        - name: {{ index . 1 }}
          {{- include "curvefs.image" $top | nindent 10 }}
          resources: {{ ($top.Values.jobs).resources | default dict | toJson }}
          securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
{{- end }}
