#!/bin/sh
# The tasks of the chart: bootstrap, restore, scale, shrink, check, keep and backup.
#
# The members never create an ensemble themselves, so that lost volumes cannot cause an empty one.
# To bootstrap or restore, this script runs a temporary server, the seed. The members copy its data
# and become the voters, and the seed leaves. Its data directory is on the backup volume, so that
# another attempt can continue.
set -eu
umask 077
trap 'exit 143' TERM

seed=/backups/seed
seed_id=255
# This file proves that the ensemble has existed, even before its first backup.
marker=/backups/bootstrapped
ids=$(seq "$REPLICAS")
restore_command="kubectl -n $NAMESPACE create job --from=cronjob/$NAME-restore restore"

fail() {
  echo "$*" >&2
  exit 1
}

# Kubernetes does not repeat a Job after this exit code.
refuse() {
  echo "$*" >&2
  exit 10
}

# Shows the output of a command only if it fails.
quietly() { "$@" > /tmp/output 2>&1 || { cat /tmp/output >&2 && false; }; }

host_of() { echo "$NAME-$(($1 - 1)).$DOMAIN"; }

# Runs topoctl as the superuser against the servers in $1.
as_admin() {
  admin=/run/secrets/topod-admin
  topoctl --tls-ca $admin/ca.crt --tls-cert $admin/tls.crt --tls-key $admin/tls.key --servers "$@"
}

servers=$(host_of 1):2181,$(host_of 2):2181,$(host_of 3):2181
on_members() { as_admin "$servers" --request-timeout 60 "$@"; }

on_seed() { topoctl --topod-config /tmp/seed.cfg --request-timeout 600 "$@"; }

list_backups() { ls /backups | grep -E '^[0-9]{4}-.*Z\.topod$' || true; }

# Prints the pods that have data, once every member has answered.
pods_with_data() {
  for id in $ids; do
    reported=
    while :; do
      answer=$(as_admin "$(host_of "$id"):2181" four srvr 2>&1) || true
      case $answer in *Zxid:*) break ;; esac
      [ "$answer" = "$reported" ] || echo "Waiting for the pod $NAME-$((id - 1)): $answer" >&2
      reported=$answer
      sleep 1
    done
    echo "$answer" | grep -qx 'Zxid: 0x0' || echo "$NAME-$((id - 1))"
  done
}

# Prints the server.N entries of the pods, with the role $1.
entries() {
  for id in $ids; do echo "$id=$(host_of "$id"):2888:3888:$1;;$(host_of "$id"):2181"; done
}

cells() {
  for id in $ids; do
    sed -n "s/^cell\.$(((id - 1) % 3 + 1))=/cell.$id=/p" /etc/topod/topod.cfg
  done
}

has_quorum() { members=$(as_admin "$servers" member list --lines 2> /dev/null); }

is_founded() { has_quorum && ! echo "$members" | grep -q "^server\.$seed_id="; }

# An interrupted seed is needed only while the members have no quorum without it.
needs_seed() { [ -e $seed ] && ! has_quorum; }

run_seed() {
  own='dataDir|serverId|beginsEmpty|logLevel|admin\.serverAddress|certificateNames|(server|cell)\.[0-9]+'
  grep -vE "^($own)=" /etc/topod/topod.cfg > /tmp/seed.cfg
  case $POD_ADDRESS in *:*) address=[$POD_ADDRESS] ;; *) address=$POD_ADDRESS ;; esac
  printf '%s\n' "dataDir=$seed" "serverId=$seed_id" "server.$seed_id=$address:2888:3888" \
    logLevel=error >> /tmp/seed.cfg
  # An old backup may have a feature level without membership changes, or without etcd's writes.
  grep -q '^featureLevelMax=' /tmp/seed.cfg || echo featureLevelMax=7 >> /tmp/seed.cfg
  topod --config /tmp/seed.cfg &
  until members=$(topoctl --topod-config /tmp/seed.cfg member list --lines 2> /dev/null); do
    kill -0 $! 2> /dev/null || fail "The temporary server has stopped. Its error is above."
    sleep 1
  done
  echo "Copying the data to the members, which then become the voters."
  echo "$members" | grep -q '^server\.1=' || quietly on_seed member add $(entries observer) $(cells)
  quietly on_seed member set --wait 3600 --yes $(entries participant)
  kill $!
  wait $!
  touch $marker
  rm -rf $seed
}

# Prints the ids of the members that are pods of this release. Other members are left alone.
pod_members() {
  members=$(on_members member list --lines) ||
    fail "The members of $NAME cannot be read. Run topoctl doctor in a pod."
  echo "$members" | sed -n "s/^server\.\([0-9]*\)=$NAME-[0-9]*\.$DOMAIN:.*/\1/p"
}

# The Job and the keeper may make the same change at once, and one of them then fails.
change_members() { quietly on_members member "$@" || [ "$(pod_members)" = "$ids" ]; }

remove_surplus() {
  surplus=$(echo "$1" | grep -vxF "$ids" || true)
  [ -n "$surplus" ] || return 0
  for _ in $(seq 40); do
    if ! as_admin "$servers" member can-stop $surplus 2> /dev/null | grep behind; then
      change_members remove --yes $surplus
      return
    fi
    sleep 2
  done
  refuse "No member was removed, because a remaining member lags. Try again when it has caught up."
}

# An ensemble without a quorum can still be rolled back, if that deletes no pod.
shrink() {
  if present=$(pod_members); then
    remove_surplus "$present"
  elif ! nslookup "$(host_of $((REPLICAS + 1)))." | grep -q NXDOMAIN; then
    exit 1
  fi
}

scale() {
  present=$(pod_members)
  missing=$(echo "$ids" | grep -vxF "$present" || true)
  [ -z "$missing" ] || change_members add --wait 240 $missing ||
    fail "Check the new pods. If one has kept a volume from before a restore, delete its volume" \
      "claim and the pod."
  remove_surplus "$present"
  echo "$NAME has $REPLICAS members."
}

# A rollout begins with the last pod. An upgrade may repair that pod, or a lost quorum.
check() {
  has_quorum || return 0
  last=$(pod_members | tail -n 1)
  as_admin "$servers" member can-stop --wait 20 "$last" ||
    refuse "The upgrade was refused, because the quorum needs the pod $NAME-$((last - 1))." \
      "Repair the other members first. If this upgrade is the repair, set forceUpgrade=true."
}

sync_cells() {
  # The exit code is 2 until the releases are a deployment.
  output=$(as_admin "$servers" cells sync 2>&1) || [ $? = 2 ] || echo "$output" >&2
}

keep() {
  until is_founded && sh "$0" scale; do sleep 10; done &
  while sleep 60; do [ -n "$CELL" ] || sync_cells; done
}

backup() {
  rm -f /backups/new.topod
  on_members backup /backups/new.topod && topod-keep-backup /backups "$KEEP"
}

bootstrap() {
  # Argo CD repeats this task at every sync, which must not wait for a member that is down.
  if [ -e $marker ] && is_founded; then
    scale
    return
  fi
  with_data=$(pods_with_data)
  if [ -z "$with_data" ]; then
    [ ! -e $marker ] && [ -z "$(list_backups)" ] ||
      refuse "No empty topology was created, because the backup volume shows that $NAME has existed." \
        "Restore it: $restore_command. To start anew, uninstall it and delete that volume's claim."
    grep -qsx true /run/bootstrap/allowed ||
      refuse "No empty topology was created, because only helm install may do that." \
        "Restore it: $restore_command. To start anew, uninstall and install it."
    rm -rf $seed
    mkdir $seed
  fi
  if [ -z "$with_data" ] || needs_seed; then run_seed; fi
  touch $marker
  scale
}

choices() { echo "BACKUP can be:" $(list_backups) upload; }

# BACKUP is the name of a backup in the volume, or "upload". The default is the newest backup.
unpack_backup() {
  newest=$(list_backups | tail -n 1)
  chosen=${BACKUP:-$newest}
  if [ "$chosen" = upload ]; then
    chosen=../tmp/upload.topod
    echo "Waiting up to an hour for the file /tmp/upload.topod."
    for _ in $(seq 3600); do [ -e /tmp/upload.topod ] || sleep 1; done
    [ -z "$(pods_with_data)" ] || refuse "Nothing was restored, because the pods now have data."
  fi
  [ -n "$chosen" ] && [ -e "/backups/$chosen" ] ||
    refuse "Nothing was restored, because there is no backup ${BACKUP:-in the volume}." \
      "$(choices)"
  echo "Restoring ${chosen##*/}."
  rm -rf $seed $seed.new
  set -- topoctl restore "/backups/$chosen" --data-dir $seed.new --server-id $seed_id
  # The newest backup supplies later revocations, and keeps the zxids rising. It is of no use if it
  # is older than the chosen one, or corrupt. The exit code is 6 if it is of another ensemble.
  code=1
  if [ "${newest:-$chosen}" != "$chosen" ]; then
    "$@" --revocations-from "/backups/$newest" 2> /tmp/error && code=0 || code=$?
  fi
  [ $code != 6 ] || refuse "$(cat /tmp/error)"
  [ $code = 0 ] || "$@" ||
    refuse "Nothing was restored. $(choices)"
  mv $seed.new $seed
}

restore() {
  with_data=$(pods_with_data)
  if [ -z "$with_data" ]; then
    unpack_backup
  elif ! needs_seed; then
    refuse "Nothing was restored, because these pods have data:" $with_data. \
      "Back that data up, delete the volume claims and pods of all members, and create this job again."
  fi
  run_seed
  # A later restore needs a backup of this ensemble to keep the zxids rising.
  KEEP=$((KEEP + 1))
  quietly backup || echo "No new backup was taken. Take one now." >&2
  echo "$NAME is restored."
}

"$@"
