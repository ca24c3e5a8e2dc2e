# docs/kubernetes.md explains how to install and operate this chart.

# standalone runs one pod. cluster runs cluster.replicas pods. With four volumes or more in all, a new installation
# chooses its layout by their sizes, usually an erasure code: see docs/erasure-coding.md.
# Otherwise, each volume has a copy of each object.
mode: standalone

# Build the image from deploy/container/Dockerfile, and push it to your registry. Repository and tag are required.
image:
  repository: ""
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The name of the service and of the other objects. The default is RELEASE-catena.
fullnameOverride: ""
clusterDomain: cluster.local

# The admin credentials. If none are given, the first installation creates them. To change them in a cluster, see docs/secrets.md.
auth:
  accessKey: ""
  secretKey: ""
  # A secret with the keys, and the names of its two entries.
  existingSecret: ""
  accessKeyName: access-key
  secretKeyName: secret-key

cluster:
  # At least 3. Remove a node with `catena node remove` before you lower this number.
  replicas: 3
  # A secret with the join secret, and the name of its entry. Without one, the first installation creates it.
  existingSecret: ""
  joinSecretName: join-secret
  # hard gives each pod its own machine. With soft, the loss of one machine can lose all copies.
  antiAffinity: hard
  # Lets evictions take one pod at a time, and with the guard only while no copy is missing.
  disruptionBudget: true
  # How long the cluster must have had all its copies before the next pod may stop.
  minReadySeconds: 10

# In a cluster, a small pod that lets updates and evictions take a pod only while no copy is missing. It needs an image of 0.4 or later.
guard:
  enabled: true
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {memory: 256Mi}

# The volumes of each pod. Kubernetes does not let an upgrade change these values, apart from witness.enabled.
persistence:
  # Without persistence, a pod's data is deleted with the pod.
  enabled: true
  # Each volume is one store. A standalone server keeps a copy on each of up to three, and uses an erasure code from four on.
  volumes: 1
  size: 20Gi
  # The default is the default class. "-" means no class.
  storageClass: ""
  # A standalone server with several volumes needs one more, on a disk of its own, to go on with half of them or fewer.
  witness:
    # With auto, `helm install` creates it, and an upgrade changes nothing. With Argo CD or `helm template`, set true.
    enabled: auto
    size: 1Gi
    # The default is that of the other volumes.
    storageClass: ""

# Buckets, users, keys and policies, in the format of the provisioning file. For example:
#   buckets: [{name: backups, versioned: true}]
#   users:
#     - name: backup
#       readwrite: [backups]
#       keys: [{access-key: backup, secret-key: "${BACKUP_SECRET}"}]   # from extraEnv or extraEnvFrom
provision: {}

# Other settings of the server, such as region or trusted-proxies. The chart sets addresses, directories and keys.
settings:
  # A stopping pod gets requests until all proxies have learned of it.
  drain-delay: 5s

# A secret of type kubernetes.io/tls. With it, S3, websites, console and admin listener use HTTPS.
tls:
  existingSecret: ""

# A secret that is mounted at /kms, for the KMS root key. Name its entries in the settings, for example:
#   kms-key-file: /kms/root-key
# or, with a token from `vault token create -orphan -period=768h -policy=catena`, which the pods renew:
#   kms-vault-address: https://vault.example.com:8200
#   kms-vault-key: catena
#   kms-vault-token-file: /kms/token
# A token without -period ends after 32 days by default, and a pod that restarts then refuses all requests.
# Without such settings, the KMS root key is on the volumes. See docs/kms.md.
kms:
  existingSecret: ""

service:
  type: ClusterIP
  port: 9000
  consolePort: 9001
  websitePort: 8080
  annotations: {}

# The ingress for S3.
ingress:
  enabled: false
  host: ""
  className: ""
  tlsSecret: ""
  annotations: {}

console:
  enabled: true
  ingress:
    enabled: false
    host: ""
    className: ""
    tlsSecret: ""
    annotations: {}

# Serves buckets as websites. See docs/websites.md.
website:
  enabled: false
  ingress:
    enabled: false
    # A site is BUCKET.HOST, so the ingress and its certificate are for *.HOST.
    host: ""
    className: ""
    tlsSecret: ""
    annotations: {}
  # Further hosts of the ingress. Each is the name of a bucket.
  customDomains: []

# Needs the Prometheus operator.
serviceMonitor:
  enabled: false
  labels: {}
  interval: 30s
  # The alert rules and the dashboard expect this job label.
  job: catena
  # With tls.existingSecret, Prometheus needs the CA and the serverName.
  tlsConfig: {}

# Closes the cluster port to other pods, and the admin port to all but adminFrom, a list of NetworkPolicyPeers.
networkPolicy:
  enabled: false
  adminFrom: []

# The server sizes its buffers and caches by the memory limit.
resources:
  requests: {cpu: 100m, memory: 512Mi}
  limits: {memory: 2Gi}

# true leaves out the ids 65532 below, for a platform that assigns user and fsGroup. auto does so on OpenShift.
assignedUser: auto
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  # Otherwise each start walks through all files, and makes the keys readable for the group.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}

serviceAccountName: ""
# The server needs a token only for the setting oidc-token-file.
automountServiceAccountToken: false
# Longer than drain-delay and drain-timeout together.
terminationGracePeriodSeconds: 60
# With any strategy here, the guard replaces no pods. {type: OnDelete} leaves that to you.
updateStrategy: {}
podLabels: {}
podAnnotations: {}
priorityClassName: ""
nodeSelector: {}
tolerations: []
affinity: {}
topologySpreadConstraints: []
extraEnv: []
extraEnvFrom: []
extraVolumes: []
extraVolumeMounts: []
