{{- if (.Values.snapshots).enabled }}
{{- if not (include "curvefs.hasController" .) }}
{{- fail "snapshots.enabled needs controller.enabled" }}
{{- end }}
{{- with dig "className" "curvefs" .Values.snapshots -}}
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: {{ quote . }}
driver: {{ $.Values.driverName }}
deletionPolicy: {{ $.Values.snapshots.deletionPolicy | default "Delete" }}
{{- if $.Values.tokenSecret }}
parameters:
  {{- range list "snapshotter" "snapshotter-list" }}
  csi.storage.k8s.io/{{ . }}-secret-name: {{ $.Values.tokenSecret | quote }}
  csi.storage.k8s.io/{{ . }}-secret-namespace: {{ $.Release.Namespace | quote }}
  {{- end }}
{{- end }}
{{- end }}
{{- end }}
