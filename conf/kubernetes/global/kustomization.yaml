# The global topology on Kubernetes has three members in any three zones, and tolerates the loss of
# a whole zone.
#
#   kubectl -n topo create secret generic topod-global-peer --from-literal=secret=$(openssl rand -hex 32)
#   kubectl -n topo apply -k global
#
# Start Vitess with --topo-implementation zk2 --topo-global-root /vitess/global and
#   --topo-global-server-address
#     topod-global-0.topod-global.topo:2181,topod-global-1.topod-global.topo:2181,topod-global-2.topod-global.topo:2181
# Vitess 22 and older use _ in place of - in these flags. If your Kubernetes cluster does not span
# three zones, see conf/cells/global.cfg, which uses your own addresses.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# Add backup.yaml for a nightly backup.
resources: [topod.yaml]

# The ConfigMap's name ends in a hash of topod.cfg, so a change causes a rolling restart.
configMapGenerator:
  - name: topod-global
    files: [topod.cfg]

images:
  - name: topod
    newTag: 0.4.0
    # The registry that has the image of ../Containerfile.
    #newName: registry.example.com/topod
