{{- if and (eq .Values.mode "cluster") .Values.cluster.disruptionBudget }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "catena.name" . }}
  {{- include "catena.metadata" . | nindent 2 }}
spec:
  # Any two pods may have two of a chain's three copies, however large the cluster is.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "catena.selector" . | nindent 6 }}
{{- end }}
