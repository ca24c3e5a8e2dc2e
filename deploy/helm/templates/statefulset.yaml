{{- $v := .Values }}
{{- $isCluster := eq $v.mode "cluster" }}
{{- $volumes := untilStep 1 (int (add1 $v.persistence.volumes)) 1 }}
{{- $scheme := include "catena.scheme" . | upper }}
{{- $kmsSecret := ($v.kms).existingSecret }}
{{- if and $kmsSecret (not (contains " /kms/" (include "catena.settings" .))) }}
  {{- fail "kms.existingSecret has no effect until a setting names one of its entries, such as settings.kms-key-file=/kms/root-key" }}
{{- end }}
{{- $affinity := deepCopy ($v.affinity | default dict) }}
{{- if $isCluster }}
  {{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" (include "catena.selector" . | fromYaml)) }}
  {{- $rule := "requiredDuringSchedulingIgnoredDuringExecution" }}
  {{- if eq $v.cluster.antiAffinity "soft" }}
    {{- $rule = "preferredDuringSchedulingIgnoredDuringExecution" }}
    {{- $apart = dict "weight" 100 "podAffinityTerm" $apart }}
  {{- end }}
  {{- $anti := $affinity.podAntiAffinity | default dict }}
  {{- $_ := set $affinity "podAntiAffinity" (set $anti $rule (append (get $anti $rule | default list) $apart)) }}
{{- end }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "catena.name" . }}
  {{- include "catena.metadata" . | nindent 2 }}
spec:
  serviceName: {{ include "catena.name" . }}-pods
  replicas: {{ ternary $v.cluster.replicas 1 $isCluster }}
  # No pod of a cluster becomes ready without the others.
  podManagementPolicy: Parallel
  {{- if $isCluster }}
  minReadySeconds: {{ $v.cluster.minReadySeconds }}
  {{- end }}
  {{- if $v.updateStrategy }}
  updateStrategy: {{- toYaml $v.updateStrategy | nindent 4 }}
  {{- else if include "catena.hasGuard" . }}
  # The guard replaces the pods. A rolling update would stop one while another is down or catches up.
  # The null lets `kubectl apply` remove the defaults of an earlier strategy.
  updateStrategy: {type: OnDelete, rollingUpdate: null}
  {{- end }}
  selector:
    matchLabels: {{- include "catena.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "catena.selector" . | nindent 8 }}
        {{- with $v.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations:
        # The server reads these only when it starts.
        checksum/config: {{ list (include "catena.settings" .) $v.provision $v.auth | toJson | sha256sum | quote }}
        {{- with $v.podAnnotations }}{{ toYaml . | nindent 8 }}{{ end }}
    spec:
      # The variables of a service named catena or minio would look like settings.
      enableServiceLinks: false
      automountServiceAccountToken: {{ $v.automountServiceAccountToken }}
      terminationGracePeriodSeconds: {{ $v.terminationGracePeriodSeconds }}
      securityContext: {{- include "catena.podSecurityContext" . | nindent 8 }}
      {{- with $affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- range list "imagePullSecrets" "serviceAccountName" "priorityClassName" "nodeSelector" "tolerations" "topologySpreadConstraints" }}
      {{- if get $v . }}{{ pick $v . | toYaml | nindent 6 }}{{ end }}
      {{- end }}
      containers:
        - name: catena
          {{- include "catena.image" . | nindent 10 }}
          args:
            - server
            - --host=$(POD_NAME)
            {{- if $isCluster }}
            - --advertise=$(POD_NAME).{{ include "catena.podDomain" . }}
            - --peers={{ include "catena.peers" . }}
            - --join-secret-file=/join/{{ $v.cluster.joinSecretName }}
            {{- end }}
            {{- range $volumes }}
            - /data/{{ . }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: CATENA_CONFIG
              value: /etc/catena/settings.yaml
            - name: CATENA_ACCESS_KEY
              valueFrom:
                secretKeyRef: {name: {{ include "catena.authSecret" . }}, key: {{ $v.auth.accessKeyName }}}
            - name: CATENA_SECRET_KEY
              valueFrom:
                secretKeyRef: {name: {{ include "catena.authSecret" . }}, key: {{ $v.auth.secretKeyName }}}
            {{- with $v.extraEnv }}{{ toYaml . | nindent 12 }}{{ end }}
          {{- with $v.extraEnvFrom }}
          envFrom: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: s3, containerPort: 9000}
            - {name: admin, containerPort: 9003}
            {{- if ($v.website).enabled }}
            - {name: website, containerPort: 9004}
            {{- end }}
            {{- if $v.console.enabled }}
            - {name: console, containerPort: 9001}
            {{- end }}
            {{- if $isCluster }}
            - {name: cluster, containerPort: 9002}
            {{- end }}
          # /healthz also succeeds while the pod waits for its peers or opens its stores.
          startupProbe:
            httpGet: {path: /healthz, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 2
            failureThreshold: 150
          livenessProbe:
            httpGet: {path: /healthz, port: admin, scheme: {{ $scheme }}}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin, scheme: {{ $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 4
          resources: {{- toYaml $v.resources | nindent 12 }}
          securityContext: {{- toYaml $v.securityContext | nindent 12 }}
          volumeMounts:
            - {name: config, mountPath: /etc/catena, readOnly: true}
            - {name: state, mountPath: /state}
            {{- range $volumes }}
            - {name: data-{{ . }}, mountPath: /data/{{ . }}}
            {{- end }}
            {{- if $isCluster }}
            - {name: join, mountPath: /join, readOnly: true}
            {{- end }}
            {{- if $v.tls.existingSecret }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
            {{- if $kmsSecret }}
            - {name: kms, mountPath: /kms, readOnly: true}
            {{- end }}
            {{- with $v.extraVolumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: config
          secret: {secretName: {{ include "catena.name" . }}-config}
        {{- if include "catena.hasWitness" . }}
        - name: state
          persistentVolumeClaim: {claimName: {{ include "catena.name" . }}-state}
        {{- else }}
        # The state directory detects disks that are not mounted. A pod does not start without its volumes.
        - {name: state, emptyDir: {}}
        {{- end }}
        {{- if not $v.persistence.enabled }}
        {{- range $volumes }}
        - {name: data-{{ . }}, emptyDir: {}}
        {{- end }}
        {{- end }}
        {{- if $isCluster }}
        # A file follows the secret without a restart. A rolling restart would wait for a pod that is locked out.
        - name: join
          secret:
            secretName: {{ include "catena.joinSecret" . }}
            items: [{key: {{ $v.cluster.joinSecretName }}, path: {{ $v.cluster.joinSecretName }}}]
        {{- end }}
        {{- with $v.tls.existingSecret }}
        - name: tls
          secret: {secretName: {{ . }}}
        {{- end }}
        {{- with $kmsSecret }}
        - name: kms
          secret: {secretName: {{ . }}}
        {{- end }}
        {{- with $v.extraVolumes }}{{ toYaml . | nindent 8 }}{{ end }}
  {{- if $v.persistence.enabled }}
  volumeClaimTemplates:
    {{- range $volumes }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data-{{ . }}}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $v.persistence.storageClass }}
        storageClassName: {{ ternary "" . (eq . "-") | quote }}
        {{- end }}
        resources:
          requests: {storage: {{ $v.persistence.size }}}
    {{- end }}
  {{- end }}
