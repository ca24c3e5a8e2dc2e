{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "catena.name" . }}
  {{- include "catena.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "catena.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 9000}, {port: 9001}{{ if (.Values.website).enabled }}, {port: 9004}{{ end }}]
    - ports: [{port: 9002}, {port: 9002, protocol: UDP}]
      from:
        - podSelector:
            matchLabels: {{- include "catena.selector" . | nindent 14 }}
    {{- if include "catena.hasGuard" . }}
    - ports: [{port: 9003}]
      from:
        - podSelector:
            matchLabels: {{- include "catena.guardSelector" . | nindent 14 }}
    {{- end }}
    {{- with .Values.networkPolicy.adminFrom }}
    - ports: [{port: 9003}]
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
