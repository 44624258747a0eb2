{{- if (.Values.metaserver).enabled }}
{{- $name := printf "%s-metaserver" .Release.Name }}
{{- $secrets := list (printf "%s-admin-tokens" .Release.Name) }}
{{- $tokenSecret := required "set tokenSecret: the chart's metaservers require authentication" .Values.tokenSecret }}
{{- if (.Values.fileSystem).name }}
{{- $secrets = append $secrets $tokenSecret }}
{{- end }}
{{- range $secrets }}
# Filled by deploy/curvefs-chart. An upgrade keeps the data, because the manifest has none.
apiVersion: v1
kind: Secret
metadata:
  name: {{ quote . }}
  namespace: {{ $.Release.Namespace }}
---
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  {{- with .Values.metaserver.serviceAccountAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: {{ toJson $secrets }}, verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }}}
{{- end }}
