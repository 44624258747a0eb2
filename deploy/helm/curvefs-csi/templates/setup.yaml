{{- $values := .Values.fileSystem | default dict }}
{{- if or $values.name $values.bucket }}
{{- if not (.Values.metaserver).enabled }}
{{- fail "fileSystem needs metaserver.enabled=true: with other metaservers, run 'curvefs fs create' and set storageClass.fileSystem" }}
{{- end }}
# Creates the file system and its token, unless they exist.
{{ include "curvefs.job" (list . "setup" "post-install,post-upgrade" 2) }}
          command: [curvefs-chart, create-file-system, {{ quote .Values.tokenSecret }}]
          args:
            - {{ required "set fileSystem.name" $values.name | quote }}
            - {{ print "--bucket=" (required "set fileSystem.bucket to an existing S3 bucket" $values.bucket) | quote }}
            {{- with $values.endpoint }}
            - {{ print "--endpoint=" . | quote }}
            {{- end }}
            {{- with $values.region }}
            - {{ print "--region=" . | quote }}
            {{- end }}
            {{- if $values.keysSecret }}
            - --access-key=$(ACCESS_KEY)
            {{- end }}
            {{- range $values.options }}
            - {{ quote . }}
            {{- end }}
          env:
            - {name: ADMIN_SECRET, value: {{ .Release.Name }}-admin-tokens}
            - {{ include "curvefs.metaVariable" . }}
            {{- with $values.keysSecret }}
            - {name: ACCESS_KEY, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: access-key}}}
            - {name: CURVEFS_SECRET_KEY, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: secret-key}}}
            {{- end }}
      serviceAccountName: {{ .Release.Name }}-metaserver
{{- end }}
