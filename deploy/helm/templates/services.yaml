apiVersion: v1
kind: Service
metadata:
  name: {{ include "catena.name" . }}
  {{- include "catena.metadata" . | nindent 2 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "catena.selector" . | nindent 4 }}
  ports:
    - {name: s3, port: {{ .Values.service.port }}, targetPort: s3}
    {{- if .Values.console.enabled }}
    - {name: console, port: {{ .Values.service.consolePort }}, targetPort: console}
    {{- end }}
    {{- if (.Values.website).enabled }}
    - {name: website, port: {{ .Values.service.websitePort | default 8080 }}, targetPort: website}
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "catena.name" . }}-pods
  {{- include "catena.metadata" . | nindent 2 }}
    app.kubernetes.io/component: pods
spec:
  clusterIP: None
  # The pods become ready only after they have found each other.
  publishNotReadyAddresses: true
  selector: {{- include "catena.selector" . | nindent 4 }}
  ports:
    - {name: admin, port: 9003, targetPort: admin}
    {{- if eq .Values.mode "cluster" }}
    - {name: cluster, port: 9002, targetPort: cluster}
    {{- end }}
