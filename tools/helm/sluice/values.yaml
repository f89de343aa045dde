# docs/operating/kubernetes.md explains the procedures.

# No image is published. Build tools/package/Containerfile, and push it to your registry.
image:
  repository: sluice
  tag: latest
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The name of the cluster. The default is the name of the release. It cannot change later.
clusterId: ""
# The DNS domain of Kubernetes. It is a part of each node's address.
clusterDomain: cluster.local

# The number of nodes, if there are no zones. Remove nodes from the cluster before you lower it.
replicas: 3

# Each zone gets a StatefulSet, which runs only on machines whose `zoneLabel` has this value.
# Names and $(ZONE) have it in lower case, with - for . and _, and with a hash if it is too long.
# You can append a zone later. A release without zones cannot get any.
zones: []
zoneLabel: topology.kubernetes.io/zone
# The number of nodes in each zone. Remove nodes from the cluster before you lower it.
replicasPerZone: 1
# An upgrade that deletes pods is refused, unless this is the number of all pods that remain.
shrinkTo: 0
# Only this zone restarts its pods after a change. If all did so at once, the cluster would lose its majority.
updatedZone: ""

# The number of nodes that `sluice init` needs, taken from the zones in turn. With 5, the cluster keeps five voters.
seeds: 3
# The cluster replaces a node that is absent for this time.
replaceAfter: 15m
# Further options of `sluice kafka` or `sluice serve`, such as --retain-age=7d.
extraArgs: []

tls:
  # A Secret with ca.crt, tls.crt and tls.key of a node. All pods share it.
  secretName: ""
# Permits clients without a login. Without tls.secretName, whoever reaches a pod then has all rights.
open: false

kafka:
  enabled: true
  # The fewest nodes that have each partition of a new topic: 3, 5, 7 or all.
  replicas: 3
  # The HOST:PORT that clients get for a pod. It must contain $(POD_NAME) or $(POD_INDEX).
  # The default is the pod's name inside Kubernetes.
  advertise: ""
  # A Service for each pod, for clients outside of Kubernetes. Its annotations can contain $(POD_NAME).
  podServices:
    enabled: false
    type: LoadBalancer
    annotations: {}

# Kubernetes does not let these change later.
storage:
  size: 100Gi
  # Without a name, the claims use the default class.
  className: ""
  # A pod's claim is NAME-POD.
  name: data

backup:
  # An existing claim. With it, a CronJob backs the cluster up into the directory with the cluster's name.
  claimName: ""
  # Instead of a claim: s3://BUCKET or s3://BUCKET/PREFIX, below which the cluster's name follows.
  bucket: ""
  # The nodes archive all logs in the bucket continuously, and no CronJob runs. The bucket must not have a CronJob's backup of the cluster.
  archive: false
  # An existing Secret whose key archive.key encrypts the backup. In a bucket, a cluster with TLS needs one.
  keySecretName: ""
  # An existing service account with a role for the bucket, or a Secret with AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  serviceAccountName: ""
  credentialsSecretName: ""
  # The store of the bucket, and its region. Empty: Amazon, and the region that the role brings along.
  endpoint: ""
  region: ""
  schedule: "0 * * * *"
  # Further options of `sluice backup`.
  extraArgs: [--keep-age=30d]

restore:
  # The name of a cluster in backup.claimName or backup.bucket. While it is set, jobs restore the volumes, and no node runs.
  from: ""
  # Further options of `sluice restore`, such as --to-time=2026-12-19T08:30:00Z.
  extraArgs: []

# A node fits its threads and buffers into these limits. With a CPU limit, add --busy-poll-us=0 to extraArgs.
resources:
  requests:
    cpu: "1"
    memory: 2Gi
  limits:
    memory: 2Gi

# With `required`, two nodes never share a machine. `preferred` is for trials on fewer machines.
antiAffinity: required
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}
terminationGracePeriodSeconds: 60

podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  # This profile usually forbids io_uring. The nodes use epoll then.
  seccompProfile:
    type: RuntimeDefault
