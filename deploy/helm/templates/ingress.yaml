{{- if and .Values.console.ingress.enabled (not .Values.console.enabled) }}
  {{- fail "console.ingress needs console.enabled" }}
{{- end }}
{{- range $port, $ingress := dict "s3" .Values.ingress "console" .Values.console.ingress }}
{{- if $ingress.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ include "catena.name" $ }}-{{ $port }}
  {{- include "catena.metadata" $ | nindent 2 }}
  {{- with $ingress.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with $ingress.className }}
  ingressClassName: {{ . }}
  {{- end }}
  {{- with $ingress.tlsSecret }}
  tls:
    - {secretName: {{ . }}, hosts: [{{ $ingress.host | quote }}]}
  {{- end }}
  rules:
    - host: {{ required (printf "the %s ingress needs a host" $port) $ingress.host | quote }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service:
                name: {{ include "catena.name" $ }}
                port: {name: {{ $port }}}
{{- end }}
{{- end }}
