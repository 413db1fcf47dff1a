#!/bin/sh
# Restores an ensemble of three pods that Kustomize has installed in the namespace topo.
#
#   sh restore.sh salvage topod-zone1
#       Stops the servers, and saves the data of each pod as salvage-N.topod.
#   sh restore.sh restore topod-zone1 KUSTOMIZATION NEWEST [BACKUP]
#       Restores BACKUP, or else NEWEST, and then applies the directory KUSTOMIZATION.
#
# NEWEST is the salvaged file with the highest zxid, or the backup if nothing could be salvaged.
# The servers start only if all three restores succeed. Each pod keeps its old data as old.*.
# `topoctl backup --from DIRECTORY FILE.topod` makes a file of a backup of the nightly job.
set -eu

in_pod() { kubectl -n topo exec -i "$name-$1" -- sh -ec "cd /var/lib/topod; $2"; }
stop() {
  kubectl -n topo scale statefulset "$name" --replicas=0
  kubectl -n topo wait pod --for=delete --timeout=5m -l "app.kubernetes.io/instance=$name"
}

name=${2:-}
case ${1:-}:$# in
  salvage:2)
    stop
    kubectl -n topo patch statefulset "$name" -p '{"spec": {"replicas": 3, "template": {"spec": {
      "terminationGracePeriodSeconds": 1, "containers": [{"name": "topod",
      "command": ["sh", "-c", "sleep 1d"],
      "startupProbe": null, "livenessProbe": null, "readinessProbe": null}]}}}}'
    kubectl -n topo rollout status statefulset "$name"
    for i in 0 1 2; do
      in_pod $i 'rm -f salvage.topod; topoctl backup --data-dir data salvage.topod >&2
        cat salvage.topod' >salvage-$i.topod || rm salvage-$i.topod
    done
    ;;
  restore:[45])
    for i in 0 1 2; do
      in_pod $i 'cat > newest.topod' <"$4"
      in_pod $i "cat > restore.topod; rm -rf data.new
        topoctl restore restore.topod --data-dir data.new --server-id $((i + 1)) \
          --revocations-from newest.topod
        mv data \$(mktemp -d old.XXXXXX); mv data.new data
        rm -f salvage.topod newest.topod restore.topod" <"${5:-$4}"
    done
    stop
    kubectl -n topo apply -k "$3"
    ;;
  *) echo "$0: wrong arguments; see the top of this file" >&2 && exit 2 ;;
esac
