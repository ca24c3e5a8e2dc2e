{{/* The name leaves room for the revision hash, which Kubernetes appends in a label of 63 characters. */}}
{{- define "catena.name" -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) (contains .Chart.Name .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | trunc 52 | trimSuffix "-" -}}
{{- end }}

{{- define "catena.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The namespace and labels of an object. More labels may follow. */}}
{{- define "catena.metadata" -}}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "catena.selector" . | nindent 2 }}
  app.kubernetes.io/managed-by: {{ .Release.Service }}
  helm.sh/chart: {{ .Chart.Name }}-{{ .Chart.Version | replace "+" "_" }}
{{- end }}

{{- define "catena.scheme" -}}
{{ if .Values.tls.existingSecret }}https{{ else }}http{{ end }}
{{- end }}

{{- define "catena.podDomain" -}}
{{ include "catena.name" . }}-pods.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "catena.peers" -}}
{{- range $i := until (int .Values.cluster.replicas) -}}
{{ if $i }},{{ end }}{{ include "catena.name" $ }}-{{ $i }}.{{ include "catena.podDomain" $ }}
{{- end -}}
{{- end }}

{{- define "catena.authSecret" -}}
{{ .Values.auth.existingSecret | default (printf "%s-auth" (include "catena.name" .)) }}
{{- end }}

{{- define "catena.joinSecret" -}}
{{ .Values.cluster.existingSecret | default (printf "%s-join" (include "catena.name" .)) }}
{{- end }}

{{/* The server's settings file. Commands in the pod read it too. */}}
{{- define "catena.settings" -}}
{{- $s := deepCopy (.Values.settings | default dict) -}}
{{- range splitList " " "dirs state-dir s3 admin listen advertise host peers join console console-address website-address provision tls-cert tls-key tls-self-signed access-key secret-key join-secret" -}}
  {{- if or (hasKey $s .) (hasKey $s (print . "-file")) -}}
    {{- fail (printf "settings.%s: the chart sets this itself; see its values.yaml" .) -}}
  {{- end -}}
{{- end -}}
{{- $s = merge $s (dict "state-dir" "/state" "s3" ":9000" "admin" ":9003" "provision" "/etc/catena/provision.yaml") -}}
{{- $_ := set $s "console" .Values.console.enabled -}}
{{- if .Values.console.enabled -}}
  {{- $_ := set $s "console-address" ":9001" -}}
  {{- if and .Values.console.ingress.enabled .Values.console.ingress.tlsSecret -}}
    {{- $s = merge $s (dict "console-url" (print "https://" .Values.console.ingress.host)) -}}
  {{- end -}}
{{- end -}}
{{- if (.Values.website).enabled -}}
  {{- $_ := set $s "website-address" ":9004" -}}
  {{- $ingress := .Values.website.ingress | default dict -}}
  {{- if $ingress.enabled -}}
    {{- $s = merge $s (dict "website-url" (printf "http%s://%s" (ternary "" "s" (empty $ingress.tlsSecret)) $ingress.host)) -}}
  {{- end -}}
{{- end -}}
{{- if .Values.tls.existingSecret -}}
  {{- $s = merge $s (dict "tls-cert" "/tls/tls.crt" "tls-key" "/tls/tls.key") -}}
{{- end -}}

{{- /* Without the dotted names of the endpoint, a bucket with the name of the service would hide it. */ -}}
{{- $short := printf "%s.%s" (include "catena.name" .) .Release.Namespace -}}
{{- $domains := list $short (print $short ".svc") (print $short ".svc." .Values.clusterDomain) -}}
{{- if .Values.ingress.enabled -}}
  {{- $domains = append $domains .Values.ingress.host -}}
  {{- $s = merge $s (dict "s3-url" (printf "http%s://%s" (ternary "" "s" (empty .Values.ingress.tlsSecret)) .Values.ingress.host)) -}}
{{- end -}}
{{- $_ := set $s "domain" ($s.domain | join "," | nospace | splitList "," | concat $domains | compact | uniq) -}}
{{- toYaml $s -}}
{{- end }}

{{- define "catena.image" -}}
{{- $noImage := "set image.repository and image.tag: build deploy/container/Dockerfile, and push the image to your registry" -}}
image: "{{ required $noImage .Values.image.repository }}:{{ required $noImage .Values.image.tag | toJson | trimAll `"` }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
{{- end }}

{{/*
OpenShift assigns the ids, and refuses others. An installation whose pods were admitted with the image's ids keeps them, because
they own its files. `helm upgrade --reuse-values` lacks newer values, so here and below a missing value means the default.
*/}}
{{- define "catena.podSecurityContext" -}}
{{- $context := deepCopy (.Values.podSecurityContext | default dict) -}}
{{- $isAssigned := eq (toString .Values.assignedUser) "true" -}}
{{- if and (not (kindIs "bool" .Values.assignedUser)) (.Capabilities.APIVersions.Has "security.openshift.io/v1") -}}
  {{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "catena.name" .) -}}
  {{- $isAssigned = not (and (dig "status" "replicas" 0 $live) (dig "spec" "template" "spec" "securityContext" "runAsUser" 0 $live)) -}}
{{- end -}}
{{- range list "runAsUser" "runAsGroup" "fsGroup" -}}
  {{- if and $isAssigned (eq (get $context . | int) 65532) }}{{ $_ := unset $context . }}{{ end -}}
{{- end -}}
{{- toYaml $context -}}
{{- end }}

{{- define "catena.needsWitness" -}}
{{ if and (eq .Values.mode "standalone") .Values.persistence.enabled (gt (int .Values.persistence.volumes) 1) }}true{{ end }}
{{- end }}

{{/*
An installed pod would stop if nothing provisioned its new claim. So by default, only a new installation gets one. Without a
cluster to ask, as in `helm template`, even a list is empty, and the installation may be an old one.
*/}}
{{- define "catena.hasWitness" -}}
{{- $enabled := (.Values.persistence.witness).enabled -}}
{{- if not (include "catena.needsWitness" .) -}}
{{- else if kindIs "bool" $enabled -}}
  {{- if $enabled }}true{{ end -}}
{{- else if lookup "apps/v1" "StatefulSet" .Release.Namespace "" -}}
  {{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "catena.name" .) -}}
  {{- if not $live }}true{{ end -}}
  {{- range dig "spec" "template" "spec" "volumes" list $live -}}
    {{- if and (eq .name "state") .persistentVolumeClaim }}true{{ end -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{- define "catena.hasGuard" -}}
{{ if and (eq .Values.mode "cluster") (ne (toString (.Values.guard).enabled) "false") }}true{{ end }}
{{- end }}

{{- define "catena.guardName" -}}
{{ include "catena.name" . | trunc 46 | trimSuffix "-" }}-guard
{{- end }}

{{- define "catena.guardSelector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}-guard
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* What the pods of the guard and of its job share. */}}
{{- define "catena.guardPod" -}}
enableServiceLinks: false
securityContext: {{- include "catena.podSecurityContext" . | nindent 2 }}
{{- range list "imagePullSecrets" "priorityClassName" "nodeSelector" "tolerations" }}
{{- if get $.Values . }}{{ pick $.Values . | toYaml | nindent 0 }}{{ end }}
{{- end }}
{{- end }}

{{- define "catena.guardContainer" -}}
{{ include "catena.image" . }}
resources: {{- (.Values.guard).resources | default dict | toYaml | nindent 2 }}
securityContext: {{- toYaml .Values.securityContext | nindent 2 }}
{{- end }}
