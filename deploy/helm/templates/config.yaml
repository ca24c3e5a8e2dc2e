{{- /* This is a secret, because both files may have secret keys. */ -}}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "catena.name" . }}-config
  {{- include "catena.metadata" . | nindent 2 }}
stringData:
  settings.yaml: |
    {{- include "catena.settings" . | nindent 4 }}
  provision.yaml: |
    {{- .Values.provision | default dict | toYaml | nindent 4 }}
