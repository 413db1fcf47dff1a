# The local topology of cell zone1 on Kubernetes: three members on three nodes, which survive the
# loss of any one.
#
#   kubectl create namespace topo
#   kubectl -n topo create secret generic topod-zone1-peer --from-literal=secret=$(openssl rand -hex 32)
#   kubectl -n topo apply -k cell
#
# For another cell write its name for zone1 in a copy of this folder:
#   cp -r cell zone2; sed -i s/zone1/zone2/g zone2/*
#
# Clients connect to the three by name (Vitess goes on to the next at once when one is gone):
#   topod-zone1-0.topod-zone1.topo:2181,topod-zone1-1.topod-zone1.topo:2181,topod-zone1-2.topod-zone1.topo:2181
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# With backup.yaml a backup is taken every night.
resources: [topod.yaml]

# Its name ends in a hash of topod.cfg: when that has changed, the pods restart with it, one after
# the other.
configMapGenerator:
  - name: topod-zone1
    files: [topod.cfg]

images:
  - name: topod
    newTag: 0.2.0
    # Where ../Containerfile was pushed to.
    #newName: registry.example.com/topod

# The zone of the cell, by its name in your cluster (kubectl get nodes -L topology.kubernetes.io/zone).
# Without this the members stay near the first one, wherever that is.
#patches:
#  - target: {kind: StatefulSet}
#    patch: |-
#      - op: add
#        path: /spec/template/spec/nodeSelector
#        value: {topology.kubernetes.io/zone: europe-west4-a}
