# The global topology on Kubernetes: three members in three zones, whatever their names, which
# survive the loss of a whole zone.
#
#   kubectl -n topo create secret generic topod-global-peer --from-literal=secret=$(openssl rand -hex 32)
#   kubectl -n topo apply -k global
#
# Vitess is told of it by --topo-implementation zk2 --topo-global-root /vitess/global and
#   --topo-global-server-address
#     topod-global-0.topod-global.topo:2181,topod-global-1.topod-global.topo:2181,topod-global-2.topod-global.topo:2181
# (Vitess 22 and older have _ in these flags where - is here.)
# Where one Kubernetes does not reach into three zones, see conf/cells/global.cfg for the same with
# addresses of your own.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
# With backup.yaml a backup is taken every night.
resources: [topod.yaml]

# Its name ends in a hash of topod.cfg: when that has changed, the pods restart with it, one after
# the other.
configMapGenerator:
  - name: topod-global
    files: [topod.cfg]

images:
  - name: topod
    newTag: 0.2.0
    # Where ../Containerfile was pushed to.
    #newName: registry.example.com/topod
