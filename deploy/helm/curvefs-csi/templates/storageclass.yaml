{{- $fileSystem := .Values.storageClass.fileSystem | default (.Values.fileSystem).name }}
{{- if and $fileSystem (include "curvefs.hasController" .) -}}
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ .Values.storageClass.name }}
provisioner: {{ .Values.driverName }}
reclaimPolicy: {{ .Values.storageClass.reclaimPolicy }}
allowVolumeExpansion: true
{{- with .Values.storageClass.mountOptions }}
mountOptions: {{ toJson . }}
{{- end }}
parameters:
  fileSystem: {{ $fileSystem | quote }}
  {{- range $key, $value := .Values.storageClass.parameters }}
  {{- if not (kindIs "string" $value) }}
  {{- fail (printf "quote storageClass.parameters.%s, or use --set-string: YAML changes numbers such as 0770" $key) }}
  {{- end }}
  {{ $key }}: {{ $value | quote }}
  {{- end }}
  {{- if .Values.tokenSecret }}
  {{- range list "provisioner" "controller-expand" "node-stage" "node-publish" }}
  csi.storage.k8s.io/{{ . }}-secret-name: {{ $.Values.tokenSecret | quote }}
  csi.storage.k8s.io/{{ . }}-secret-namespace: {{ $.Release.Namespace | quote }}
  {{- end }}
  {{- end }}
{{- end }}
