{{- if and .Values.console.ingress.enabled (not .Values.console.enabled) }}
  {{- fail "console.ingress needs console.enabled" }}
{{- end }}
{{- $sites := (.Values.website).ingress | default dict }}
{{- if and $sites.enabled (not (.Values.website).enabled) }}
  {{- fail "website.ingress needs website.enabled" }}
{{- end }}
{{- range $port, $ingress := dict "s3" .Values.ingress "console" .Values.console.ingress "website" $sites }}
{{- if $ingress.enabled }}
{{- $hosts := list (required (printf "the %s ingress needs a host" $port) $ingress.host) }}
{{- if eq $port "website" }}
  {{- $hosts = prepend ($.Values.website.customDomains | default list) (print "*." $ingress.host) }}
{{- end }}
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
    - {secretName: {{ . }}, hosts: {{ toJson $hosts }}}
  {{- end }}
  rules:
    {{- range $hosts }}
    - host: {{ quote . }}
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
{{- end }}
