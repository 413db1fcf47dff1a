# One release is one ensemble. The manual is conf/docs/kubernetes.md.

# The Vitess cell that the ensemble serves. The global ensemble has none.
cell: ""
# The number of voters: 3, 5 or 7. An upgrade with another number changes the membership.
replicas: 3
# Whether `helm install` creates an empty topology. An upgrade never does.
bootstrap: true
# Whether `helm upgrade` proceeds although the quorum cannot spare a pod. The rollout then waits.
forceUpgrade: false
# The longest time for which a deleted pod keeps running while the quorum needs it. It must be far
# below the terminationGracePeriod of a Karpenter NodePool, which otherwise ignores the disruption budget.
terminationGracePeriodSeconds: 600
# Further lines of topod.cfg, such as {historyDays: 7, logFormat: json}. A change causes a rolling
# restart. topod checks them when the first pod restarts, and an invalid value stops the rollout there.
settings: {}

image:
  repository: topod
  # The default is the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# zones: the members are spread evenly over at least three zones, each on its own node.
# nodes: each member has its own node, preferably in one zone. none: for a trial on one node.
# The default is zones for the global ensemble, and nodes for a cell.
spread: ""
# Pins a cell to its zone, for example {topology.kubernetes.io/zone: europe-west4-a}.
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}

# The whole tree is in memory. topod refuses writes that add data before it reaches this limit.
# Do not set a CPU limit, because throttling makes a member slow for its peers.
resources:
  requests: {cpu: 500m, memory: 512Mi}
  limits: {memory: 2Gi}
# The volume of each member. Kubernetes does not allow an upgrade to change these two values.
storage:
  size: 10Gi
  className: ""
# On OpenShift, set all three to null.
securityContext:
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
clusterDomain: cluster.local

# Whether the chart creates the Secrets that do not exist. It never replaces one. Set this to false
# where `helm template` renders the chart, as in Argo CD, because Helm sees no Secrets there.
createSecrets: true
tls:
  # The CA with which the members sign their own certificates: tls.crt and tls.key. All releases in
  # a namespace share it, so that one client certificate is valid in every cell.
  caSecret: topod-ca
  # In place of that CA: a certificate for all members, with tls.crt, tls.key and ca.crt.
  serverSecret: ""
  # In place of both: an issuer of cert-manager, such as {name: topo, kind: ClusterIssuer}.
  issuerRef: {}
  # The lifetime of that issuer's client certificates. Vitess must restart within the last third.
  clientDuration: 87600h
  # Further DNS names of the members, such as that of a load balancer.
  extraNames: []

backup:
  schedule: 17 3 * * *
  keep: 14
  # Allow three more times the size of the database than the backups that are kept.
  size: 20Gi
  className: ""
  # A claim of your own, in place of RELEASE-backups. Each release needs its own.
  existingClaim: ""

networkPolicy:
  enabled: true
  # The sources that may reach the client port, as in the `from` of a NetworkPolicy. The default is
  # every source, because clients need a certificate.
  clients: []
  # The sources that may read the metrics. The default is every pod in the cluster.
  metrics: []

# Both need the Prometheus Operator. With auto, the chart creates them if its resources are defined.
monitoring:
  podMonitor: auto
  # One set of alert rules covers all ensembles, so with auto only the global release has them.
  # Unless this is false, each release with a PodMonitor also has the alert TopodMembersAbsent.
  rules: auto
  # The labels by which your Prometheus selects both, such as {release: kube-prometheus-stack}.
  labels: {}
