# The local topology of cell zone1 on Kubernetes has three members on three nodes, and tolerates the
# loss of any one.
#
#   kubectl create namespace topo
#   kubectl -n topo create secret generic topod-zone1-peer --from-literal=secret=$(openssl rand -hex 32)
#   kubectl -n topo apply -k cell     # after setting newName below
#   kubectl -n topo rollout status statefulset topod-zone1
#   sed -i 's/^#beginsEmpty/beginsEmpty/' cell/topod.cfg    # so lost volumes cause no empty topology
#   kubectl -n topo apply -k cell
#
# To scale up, raise replicas in topod.yaml, apply it, and run `topoctl member add 4 5` in a pod. To
# scale down, FIRST run `topoctl member remove 4 5 --yes`, because a deleted voter is a failure.
# For TLS, put authority.pem from `topoctl init --secrets DIR` into the Secret topod-zone1-tls, and
# enable the lines in topod.cfg. To move to the chart, install that under another name with
# bootstrap=false, and restore an uploaded backup.
#
# For another cell, copy this directory, replace zone1, and disable beginsEmpty for its first start:
#   cp -r cell zone2; sed -i s/zone1/zone2/g zone2/*
#
# Clients list all three members by name, and Vitess fails over to the next one at once:
#   topod-zone1-0.topod-zone1.topo:2181,topod-zone1-1.topod-zone1.topo:2181,topod-zone1-2.topod-zone1.topo:2181
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# Add backup.yaml for a nightly backup.
resources: [topod.yaml]

# The ConfigMap's name ends in a hash of topod.cfg, so a change causes a rolling restart.
configMapGenerator:
  - name: topod-zone1
    files: [topod.cfg]

images:
  - name: topod
    newTag: 0.4.0
    # The registry that has the image of ../Containerfile.
    #newName: registry.example.com/topod

# Pins the members to the cell's zone (kubectl get nodes -L topology.kubernetes.io/zone). Without
# this patch, they are placed in the zone of the first member.
#patches:
#  - target: {kind: StatefulSet}
#    patch: |-
#      - op: add
#        path: /spec/template/spec/nodeSelector
#        value: {topology.kubernetes.io/zone: europe-west4-a}
