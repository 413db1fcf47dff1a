# Keeps a deleted pod running while the quorum needs it, because a rollout ignores unready pods
# with lower numbers, and the disruption budget. `kill 1` in the container ends the wait.
# The domain comes from /etc/hosts, because BusyBox's `hostname -f` fails on IPv6.
domain=$(grep -om1 "$HOSTNAME\.[-.a-z0-9]*" /etc/hosts | cut -d. -f2-)
turn=0

# Prints the addresses of a name, or NXDOMAIN. Prints nothing if DNS does not answer.
resolve() { nslookup "$1." | sed -n '/^Name:/,$s/^Address: //p; s/.*NXDOMAIN/NXDOMAIN/p' | uniq; }

is_needed() {
  members=$(topoctl member list --lines) || return 1
  voters=$(echo "$members" | sed -n '/:observer/!s/^server\.\([0-9]*=[^.:]*\).*/\1/p')
  echo "$voters" | grep -q "=$HOSTNAME\$" || return 1
  ready=$(resolve "${domain%%.*}-ready.${domain#*.}")
  # If no pod stays, the whole ensemble is being deleted.
  [ "$ready" != NXDOMAIN ] || return 1
  # Any pod that is not ready may be stopping too.
  set --
  for voter in $voters; do
    pod=${voter#*=}
    if [ "$pod" = "$HOSTNAME" ] || ! resolve "$pod.$domain" | grep -qxF "${ready:-none}"; then
      set -- "$@" "${voter%=*}"
    fi
  done
  # A ready pod counts even if it cannot be asked, as while TLS is being enabled.
  if topoctl member can-stop --trust-unknown "$@" > /dev/null; then return 1; fi
  # Pods that were deleted together would all get a yes, so they take turns.
  if why=$(topoctl member can-stop --wait 5 2>&1); then
    turn=$((turn + 1))
  else
    turn=0
    echo "This pod waits for the other voters. $why" | tee -a /proc/1/fd/2
  fi
  [ $turn -le $((${HOSTNAME##*-} * 4)) ]
}

# The first pause lets the Services drop the deleted pods.
while sleep 5 && is_needed; do :; done
if topoctl member can-stop | grep behind; then topoctl member can-stop --wait 240; fi
