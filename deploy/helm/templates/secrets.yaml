{{- $auth := .Values.auth }}
{{- if ne (empty $auth.accessKey) (empty $auth.secretKey) }}
  {{- fail "auth.accessKey and auth.secretKey belong together: give both or neither" }}
{{- else if and $auth.existingSecret $auth.accessKey }}
  {{- fail "give either auth.existingSecret, or auth.accessKey and auth.secretKey" }}
{{- end }}
{{- if not $auth.existingSecret }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "catena.authSecret" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "catena.authSecret" . }}
  {{- include "catena.metadata" . | nindent 2 }}
  annotations:
    # The volumes outlast the release, and a cluster starts only with its keys.
    helm.sh/resource-policy: keep
data:
  {{ $auth.accessKeyName }}: {{ coalesce (b64enc $auth.accessKey) (get $old $auth.accessKeyName) (randAlphaNum 20 | upper | b64enc) | quote }}
  {{ $auth.secretKeyName }}: {{ coalesce (b64enc $auth.secretKey) (get $old $auth.secretKeyName) (randAlphaNum 40 | b64enc) | quote }}
{{- end }}
{{- if and (eq .Values.mode "cluster") (not .Values.cluster.existingSecret) }}
{{- $old := (lookup "v1" "Secret" .Release.Namespace (include "catena.joinSecret" .)).data | default dict }}
---
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "catena.joinSecret" . }}
  {{- include "catena.metadata" . | nindent 2 }}
data:
  {{ .Values.cluster.joinSecretName }}: {{ get $old .Values.cluster.joinSecretName | default (randAlphaNum 48 | b64enc) | quote }}
{{- end }}
