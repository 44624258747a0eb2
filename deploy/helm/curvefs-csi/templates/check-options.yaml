{{- if not .Values.skipChecks }}
# Fails the upgrade before any pod is replaced, if the image cannot be pulled or rejects the mounter's options.
{{ include "curvefs.job" (list . "check-options" "pre-install,pre-upgrade" 0) }}
          args:
            - csi
            - --role=mounter
            - --check
            {{- include "curvefs.mounterArguments" . | nindent 12 }}
      automountServiceAccountToken: false
{{- end }}
