{{- define "curvefs.image" -}}
{{ required "set image to the image built from deploy/Dockerfile" .Values.image | quote }}
{{- end }}

{{/* The arguments that all roles have. */}}
{{- define "curvefs.arguments" -}}
- --name={{ .Values.driverName }}
- --meta={{ required "set metaservers to a list of HOST:PORT" (join "," .Values.metaservers) }}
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
