{{- if not .Values.skipChecks }}
{{- $name := printf "%s-check-unused" .Release.Name }}
{{- $annotations := dict "helm.sh/hook" "pre-delete" "helm.sh/hook-weight" "-1" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
# Fails the uninstallation while pods use volumes: without the driver, those pods could not be deleted.
{{ include "curvefs.job" (list . "check-unused" "pre-delete" 0) }}
          command: [curvefs-chart, require-unused, {{ quote .Values.driverName }}]
      serviceAccountName: {{ $name }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  namespace: {{ .Release.Namespace }}
  annotations: {{ toJson $annotations }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ .Values.driverName }}-check-unused
  annotations: {{ toJson $annotations }}
rules:
  - {apiGroups: [""], resources: [persistentvolumes, pods], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ .Values.driverName }}-check-unused
  annotations: {{ toJson $annotations }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ .Values.driverName }}-check-unused}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ .Release.Namespace }}}
{{- end }}
