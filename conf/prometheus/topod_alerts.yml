# Alerting rules for topod. The label `ensemble` comes from the scrape configuration. Severity `page`
# needs a response now, `ticket` on the next working day. Each runbook_url points at the manual that
# the package installs; replace its prefix if you publish the manual on a web server.
groups:
  - name: topod
    rules:
      - alert: TopodDown
        expr: up{job="topod"} == 0
        for: 30s
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.ensemble }} is down or cannot be scraped.'
          action: Run systemctl status topod and journalctl -u topod there. The ensemble stays available while a majority is up.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topoddown

      - alert: TopodLoopStuck
        # One that has just started may still load its data.
        expr: topod_loop_answered == 0 unless on (instance) time() - process_start_time_seconds < 600
        for: 30s
        labels: {severity: page}
        annotations:
          summary: The event loop of {{ $labels.instance }} is not responding.
          action: Its clients hang. Take a stack trace of the process, then restart it.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodloopstuck

      - alert: TopodRestarts
        expr: changes(process_start_time_seconds{job="topod"}[30m]) > 3
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} restarted more than 3 times in 30 minutes.'
          action: Run journalctl -u topod there; the last lines before each exit give the cause.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodrestarts

      - alert: TopodNotServing
        expr: topod_serving == 0
        for: 30s
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} is running but not serving clients.'
          action: Run topoctl four srvr to see why, and check its peer connections (topod_peer_linked).
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodnotserving

      - alert: TopodNoLeader
        # Who serves has a leader, whether or not that one can be scraped.
        expr: >
          count by (ensemble) (up{job="topod"}) unless on (ensemble)
          sum by (ensemble) (topod_serving) > 0
        for: 15s
        labels: {severity: page}
        annotations:
          summary: The ensemble {{ $labels.ensemble }} has no leader, so all writes fail.
          action: Run topoctl doctor. A majority of the voters must be up and able to reach each other.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodnoleader

      - alert: TopodQuorumAtRisk
        # Where nobody serves, the majority is gone already, and TopodNoLeader says so.
        expr: >
          sum by (ensemble) (topod_serving * topod_votes) > 0
          <= floor(max by (ensemble) (topod_quorum_voters) / 2) + 1
          and max by (ensemble) (topod_quorum_voters) > 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: One more voter failure in {{ $labels.ensemble }} loses quorum.
          action: Run topoctl status, then restart or replace the members that are down.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodquorumatrisk

      - alert: TopodSlowDisk
        expr: >
          rate(topod_log_flush_duration_seconds_sum[2m])
          / rate(topod_log_flush_duration_seconds_count[2m]) > 0.02
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: An fsync takes {{ $value | humanizeDuration }} on {{ $labels.instance }}.
          action: Every write waits for an fsync on a majority. Check the disk with iostat -x 1, and give dataDir a dedicated disk.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodslowdisk

      - alert: TopodNoDiskSpace
        expr: topod_no_disk_space == 1
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} refuses writes because a disk is full.'
          action: Free disk space (topoctl status shows each member's). Writes resume automatically.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodnodiskspace

      - alert: TopodMemoryFull
        expr: topod_memory_full == 1
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} has reached its memory limit, so writes that add data are refused.'
          action: Run topoctl doctor to see what holds the memory. Delete data or raise the memory cap; writes resume automatically.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodmemoryfull

      - alert: TopodMemoryHigh
        expr: >
          sum without (kind) (topod_memory_used_bytes) / (topod_memory_limit_bytes > 0) > 0.75
          unless topod_memory_full == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its memory limit.'
          action: Run topoctl doctor to see what holds the memory. Delete data or raise the memory cap before writes are refused.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodmemoryhigh

      - alert: TopodFollowerLags
        expr: topod_follower_lag_transactions > 10000
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: Server {{ $labels.server }} of {{ $labels.ensemble }} is far behind its leader.
          action: Its reads are stale. Check its fsync latency (topod_log_flush_duration_seconds) and its network.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodfollowerlags

      - alert: TopodPeerUnlinked
        expr: topod_peer_linked == 0
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} has no peer connection to server {{ $labels.server }}.'
          action: Run topoctl four srvr to see why. Check the firewall, and that both have the same peer secret.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodpeerunlinked

      - alert: TopodLeaderChanges
        # Not the leader's id: whoever loses its place may have it again before anybody looks.
        expr: max by (ensemble) (changes(topod_epoch[10m])) > 5
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.ensemble }} had more than 5 leader elections in 10 minutes.'
          action: Run topoctl doctor --since -15m. If disk stalls or packet loss are the cause, fix them.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodleaderchanges

      - alert: TopodWriteOutage
        # Also reports a gap that fell between two scrapes. The gap is the ensemble's if a majority
        # of the voters had one. The value is the time at which the last of them stopped committing.
        expr: >
          max by (ensemble) (topod_last_write_outage_start_time_seconds
            and topod_last_write_outage_seconds > 3 and topod_votes == 1)
          and count by (ensemble) (topod_last_write_outage_seconds > 3 and topod_votes == 1
            and topod_last_write_outage_start_time_seconds + topod_last_write_outage_seconds > time() - 600)
          > max by (ensemble) (topod_quorum_voters) / 2
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.ensemble }} could commit no writes for more than 3 s, from {{ $value | humanizeTimestamp }}.'
          action: Run topoctl doctor --since -30m to find the cause. An election normally pauses writes for less than a second.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodwriteoutage

      - alert: TopodDiverged
        expr: topod_diverged == 1 or increase(topod_digest_mismatches_total[10m]) > 0
        labels: {severity: page}
        annotations:
          summary: The data of {{ $labels.instance }} has diverged from that of the majority.
          action: Keep its damaged-N directory. Run topoctl doctor to see whether acknowledged writes were lost.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topoddiverged

      - alert: TopodCheckpointOld
        expr: topod_checkpoint_age_seconds > 60
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} has changes older than a minute that are not checkpointed.'
          action: A restart would be slow. Check whether its disk is slow or full.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodcheckpointold

      - alert: TopodStoreNearlyFull
        expr: topod_store_used_bytes / topod_store_map_bytes > 0.8
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: The on-disk database of {{ $labels.instance }} uses over 80% of its memory map.
          action: Run topoctl du / to see what is growing. If the growth is expected, raise mapBytes.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodstorenearlyfull

      - alert: TopodFilesRunOut
        expr: process_open_fds{job="topod"} / process_max_fds{job="topod"} > 0.8
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} uses over 80% of its file descriptor limit.'
          action: New connections are refused at the limit. Run topoctl top to find a client that leaks connections, or raise LimitNOFILE.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodfilesrunout

      - alert: TopodCertificateEnds
        expr: topod_tls_certificate_expiry_seconds < 14 * 86400
        labels: {severity: ticket}
        annotations:
          summary: 'A certificate of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.'
          action: Replace the certificate files. The server reloads them without a restart.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodcertificateends

      - alert: TopodRevocationListEnds
        # A CA that is well makes the next one earlier, whether a list lasts for a day or a month.
        expr: topod_tls_revocation_list_expiry_seconds < topod_tls_revocation_list_lifetime_seconds / 10
        labels: {severity: page}
        annotations:
          summary: 'A revocation list of {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.'
          action: Install the CA's next list. Without a valid list, all certificates from that CA are refused.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodrevocationlistends

      - alert: TopodSessionsLost
        expr: sum by (ensemble) (increase(topod_sessions_lost_total[5m])) > 10
        labels: {severity: ticket}
        annotations:
          summary: Sessions of {{ $labels.ensemble }} are expiring, which releases their locks.
          action: Run topoctl doctor. Look for clients that pause for longer than their session timeout, or cannot reach any member.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodsessionslost

      - alert: TopodLockWait
        # Candidates of an election wait for as long as all goes well. The path has as many
        # components as metricsPathDepth says: 3 tell /vitess/global/elections apart.
        expr: max by (ensemble, path) (topod_lock_longest_wait_seconds{path!~".*/elections(/.*)?"}) > 300
        labels: {severity: ticket}
        annotations:
          summary: A client has waited over five minutes for a lock below {{ $labels.path }}.
          action: Run topoctl locks to see the holder and its reason.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodlockwait
