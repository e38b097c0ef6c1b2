# See docs/how-to/deploy-kubernetes.md. RELEASE stands for the name of the Helm release.

# No image is published. Build deploy/docker/Dockerfile, and push it to your registry.
image: flaredb:0.1.0-SNAPSHOT
# Names of Secrets with credentials for the registry.
imagePullSecrets: []

# The number of FlareDB nodes, at least 3. Decommission a node before you lower it.
nodes: 3
# Additional options of `flaredb node`, such as --election-timeout=2s.
extraArgs: []
# A node sizes its heap and caches from the memory limit. 512Mi suffices for small values.
# There is no CPU limit, because throttling delays Raft heartbeats.
resources:
  requests:
    cpu: "1"
    memory: 1Gi
  limits:
    memory: 1Gi
# Each node's volume. Kubernetes rejects a change after the installation.
storage:
  size: 20Gi
  # Empty selects the default storage class.
  className: ""
# RollingUpdate, or OnDelete to restart the pods by hand. RollingUpdate installs cluster-wide admission
# policies that protect the quorum. Before Kubernetes 1.30, which lacks them, the chart uses OnDelete.
updateStrategy: RollingUpdate

# If true, a pod stays pending rather than making the zones uneven, and does not run on a machine
# without the label topology.kubernetes.io/zone. If false, even zones are a preference.
requireZoneSpread: false
# These two apply to all pods of the chart.
nodeSelector: {}
tolerations: []

# Existing Secrets with the keys ca.crt, tls.crt and tls.key. ../create-secrets.sh creates both.
tls:
  # The node certificate. Empty selects RELEASE-node.
  nodeSecret: ""
  # The certificate of the user root, for the init Job, the backups and the admin pod. Empty selects
  # RELEASE-root.
  rootSecret: ""

etcd:
  # Serves the etcd v3 API on port 23790.
  enabled: true

admin:
  # Runs a pod in which `kubectl exec` has root's certificate and the backup destination.
  enabled: false

# Backups are scheduled if there is one destination: volumeClaim or s3.url. They are never deleted.
backup:
  # A cron schedule in UTC. Empty keeps the destination for the admin pod, and schedules nothing.
  schedule: "0 2 * * *"
  # An existing PersistentVolumeClaim, which is mounted at /backups.
  volumeClaim: ""
  # An existing Secret whose key backup.key holds the output of `openssl rand -hex 32`. It is mounted at
  # /etc/flaredb/backup-keys, with any older keys. Empty leaves the backups unencrypted.
  keySecret: ""
  s3:
    # s3://BUCKET or s3://BUCKET/PREFIX
    url: ""
    # An existing Secret with the keys AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_REGION, and
    # AWS_ENDPOINT_URL for a server other than Amazon's.
    secret: ""
    # An existing ServiceAccount with an IAM role, in place of the Secret or its access key.
    serviceAccount: ""
    # An existing Secret whose key ca.crt holds the CA certificates to trust for S3, in place of the public ones.
    caSecret: ""
