# For promtool test rules: each alert at its own durations.
rule_files:
  - topod_alerts.yml
evaluation_interval: 10s

tests:
  # A healthy ensemble of three raises no alarm; then its third member dies.
  - interval: 10s
    input_series:
      - {series: 'up{job="topod",ensemble="global",instance="a"}', values: '1x60'}
      - {series: 'up{job="topod",ensemble="global",instance="b"}', values: '1x60'}
      - {series: 'up{job="topod",ensemble="global",instance="c"}', values: '1x29 0x30'}
      - {series: 'topod_serving{ensemble="global",instance="a"}', values: '1x60'}
      - {series: 'topod_serving{ensemble="global",instance="b"}', values: '1x60'}
      - {series: 'topod_serving{ensemble="global",instance="c"}', values: '1x29 stale'}
      - {series: 'topod_votes{ensemble="global",instance="a"}', values: '1x60'}
      - {series: 'topod_votes{ensemble="global",instance="b"}', values: '1x60'}
      - {series: 'topod_votes{ensemble="global",instance="c"}', values: '1x29 stale'}
      - {series: 'topod_quorum_voters{ensemble="global",instance="a"}', values: '3x60'}
      - {series: 'topod_role{ensemble="global",instance="a",role="leader"}', values: '1x60'}
      - {series: 'topod_role{ensemble="global",instance="b",role="leader"}', values: '0x60'}
    alert_rule_test:
      - {eval_time: 4m, alertname: TopodDown, exp_alerts: []}
      - {eval_time: 4m, alertname: TopodNoLeader, exp_alerts: []}
      - {eval_time: 4m, alertname: TopodQuorumAtRisk, exp_alerts: []}
      - eval_time: 6m
        alertname: TopodDown
        exp_alerts:
          - exp_labels: {severity: ticket, job: topod, ensemble: global, instance: c}
            exp_annotations:
              summary: c of global is down or cannot be scraped.
              action: Run systemctl status topod and journalctl -u topod there. The ensemble stays available while a majority is up.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topoddown
      - eval_time: 7m
        alertname: TopodQuorumAtRisk
        exp_alerts:
          - exp_labels: {severity: page, ensemble: global}
            exp_annotations:
              summary: One more voter failure in global loses quorum.
              action: Run topoctl status, then restart or replace the members that are down.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodquorumatrisk

  # Nobody leads; and an ensemble of which nothing is scraped any more has no leader either. One
  # server alone is its own.
  - interval: 10s
    input_series:
      - {series: 'up{job="topod",ensemble="torn",instance="a"}', values: '1x30'}
      - {series: 'topod_role{ensemble="torn",instance="a",role="leader"}', values: '0x30'}
      - {series: 'up{job="topod",ensemble="gone",instance="b"}', values: '0x30'}
      - {series: 'up{job="topod",ensemble="alone",instance="c"}', values: '1x30'}
      - {series: 'topod_role{ensemble="alone",instance="c",role="standalone"}', values: '1x30'}
      - {series: 'topod_serving{ensemble="alone",instance="c"}', values: '1x30'}
      - {series: 'topod_votes{ensemble="alone",instance="c"}', values: '1x30'}
      - {series: 'topod_quorum_voters{ensemble="alone",instance="c"}', values: '1x30'}
    alert_rule_test:
      - {eval_time: 4m, alertname: TopodQuorumAtRisk, exp_alerts: []}
      - eval_time: 4m
        alertname: TopodNoLeader
        exp_alerts:
          - exp_labels: {severity: page, ensemble: gone}
            exp_annotations:
              summary: The ensemble gone has no leader, so all writes fail.
              action: Run topoctl doctor. A majority of the voters must be up and able to reach each other.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodnoleader
          - exp_labels: {severity: page, ensemble: torn}
            exp_annotations:
              summary: The ensemble torn has no leader, so all writes fail.
              action: Run topoctl doctor. A majority of the voters must be up and able to reach each other.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodnoleader

  # Flushes of 2 ms are well, flushes of 50 ms are not; a disk that nobody writes to is not slow.
  - interval: 10s
    input_series:
      - {series: 'topod_log_flush_duration_seconds_sum{instance="good"}', values: '0+0.2x60'}
      - {series: 'topod_log_flush_duration_seconds_count{instance="good"}', values: '0+100x60'}
      - {series: 'topod_log_flush_duration_seconds_sum{instance="slow"}', values: '0+5x60'}
      - {series: 'topod_log_flush_duration_seconds_count{instance="slow"}', values: '0+100x60'}
      - {series: 'topod_log_flush_duration_seconds_sum{instance="idle"}', values: '9x60'}
      - {series: 'topod_log_flush_duration_seconds_count{instance="idle"}', values: '1x60'}
    alert_rule_test:
      - eval_time: 5m
        alertname: TopodSlowDisk
        exp_alerts:
          - exp_labels: {severity: ticket, instance: slow}
            exp_annotations:
              summary: An fsync takes 50ms on slow.
              action: Every write waits for an fsync on a majority. Check the disk with iostat -x 1, and give dataDir a dedicated disk.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodslowdisk

  # The rest, at once: each fires for what it is made for and not for its neighbour.
  - interval: 10s
    input_series:
      - {series: 'topod_loop_answered{instance="a"}', values: '0x60'}
      - {series: 'topod_loop_answered{instance="b"}', values: '1x60'}
      - {series: 'topod_no_disk_space{instance="a"}', values: '1x60'}
      - {series: 'topod_no_disk_space{instance="b"}', values: '0x60'}
      - {series: 'topod_follower_lag_transactions{ensemble="e",server="2"}', values: '20000x60'}
      - {series: 'topod_follower_lag_transactions{ensemble="e",server="3"}', values: '20x60'}
      # Each time the same one is back before it is asked who leads.
      - {series: 'topod_leader_id{ensemble="e",instance="a"}', values: '1x60'}
      - {series: 'topod_epoch{ensemble="e",instance="a"}', values: '1 2 3 4 5 6 7 8 9 10x52'}
      - {series: 'topod_epoch{ensemble="f",instance="a"}', values: '1x30 2x30'}
      - {series: 'topod_digest_mismatches_total{instance="a"}', values: '0x30 1x30'}
      - {series: 'topod_diverged{instance="a"}', values: '0x60'}
      - {series: 'topod_checkpoint_age_seconds{instance="a"}', values: '0+10x60'}
      - {series: 'topod_store_used_bytes{instance="a"}', values: '81x60'}
      - {series: 'topod_store_map_bytes{instance="a"}', values: '100x60'}
      - {series: 'topod_store_used_bytes{instance="b"}', values: '79x60'}
      - {series: 'topod_store_map_bytes{instance="b"}', values: '100x60'}
      - {series: 'topod_sessions_lost_total{ensemble="e",instance="a"}', values: '0+1x60'}
      - {series: 'topod_lock_longest_wait_seconds{ensemble="e",instance="a",path="/l"}',
         values: '0+10x60'}
      - {series: 'topod_tls_revocation_list_expiry_seconds{instance="a"}', values: '8000x60'}
      - {series: 'topod_tls_revocation_list_lifetime_seconds{instance="a"}', values: '86400x60'}
      - {series: 'topod_tls_revocation_list_expiry_seconds{instance="b"}', values: '9000x60'}
      - {series: 'topod_tls_revocation_list_lifetime_seconds{instance="b"}', values: '86400x60'}
    alert_rule_test:
      - eval_time: 6m
        alertname: TopodRevocationListEnds
        exp_alerts:
          - exp_labels: {severity: page, instance: a}
            exp_annotations:
              summary: A revocation list of a expires in 2h 13m 20s.
              action: Install the CA's next list. Without a valid list, all certificates from that CA are refused.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodrevocationlistends
      - eval_time: 6m
        alertname: TopodLoopStuck
        exp_alerts:
          - exp_labels: {severity: page, instance: a}
            exp_annotations:
              summary: The event loop of a is not responding.
              action: Its clients hang. Take a stack trace of the process, then restart it.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodloopstuck
      - eval_time: 6m
        alertname: TopodNoDiskSpace
        exp_alerts:
          - exp_labels: {severity: page, instance: a}
            exp_annotations:
              summary: a refuses writes because a disk is full.
              action: Free disk space (topoctl status shows each member's). Writes resume automatically.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodnodiskspace
      - eval_time: 6m
        alertname: TopodFollowerLags
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, server: "2"}
            exp_annotations:
              summary: Server 2 of e is far behind its leader.
              action: Its reads are stale. Check its fsync latency (topod_log_flush_duration_seconds) and its network.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodfollowerlags
      - eval_time: 6m
        alertname: TopodLeaderChanges
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e}
            exp_annotations:
              summary: e had more than 5 leader elections in 10 minutes.
              action: Run topoctl doctor --since -15m. If disk stalls or packet loss are the cause, fix them.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodleaderchanges
      - eval_time: 6m
        alertname: TopodDiverged
        exp_alerts:
          - exp_labels: {severity: page, instance: a}
            exp_annotations:
              summary: The data of a has diverged from that of the majority.
              action: Keep its damaged-N directory. Run topoctl doctor to see whether acknowledged writes were lost.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topoddiverged
      - eval_time: 6m
        alertname: TopodCheckpointOld
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: a has changes older than a minute that are not checkpointed.
              action: A restart would be slow. Check whether its disk is slow or full.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodcheckpointold
      - eval_time: 6m
        alertname: TopodStoreNearlyFull
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: The on-disk database of a uses over 80% of its memory map.
              action: Run topoctl du / to see what is growing. If the growth is expected, raise mapBytes.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodstorenearlyfull
      - eval_time: 6m
        alertname: TopodSessionsLost
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e}
            exp_annotations:
              summary: Sessions of e are expiring, which releases their locks.
              action: Run topoctl doctor. Look for clients that pause for longer than their session timeout, or cannot reach any member.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodsessionslost
      - eval_time: 6m
        alertname: TopodLockWait
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, path: /l}
            exp_annotations:
              summary: A client has waited over five minutes for a lock below /l.
              action: Run topoctl locks to see the holder and its reason.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodlockwait

  - name: memory is high on a, full on b, and without a cap on c
    interval: 1m
    input_series:
      - {series: 'topod_memory_used_bytes{instance="a", kind="znodes"}', values: 50+0x10}
      - {series: 'topod_memory_used_bytes{instance="a", kind="watches"}', values: 30+0x10}
      - {series: 'topod_memory_limit_bytes{instance="a"}', values: 100+0x10}
      - {series: 'topod_memory_full{instance="a"}', values: 0+0x10}
      - {series: 'topod_memory_used_bytes{instance="b", kind="znodes"}', values: 100+0x10}
      - {series: 'topod_memory_limit_bytes{instance="b"}', values: 100+0x10}
      - {series: 'topod_memory_full{instance="b"}', values: 1+0x10}
      - {series: 'topod_memory_used_bytes{instance="c", kind="znodes"}', values: 100+0x10}
      - {series: 'topod_memory_limit_bytes{instance="c"}', values: 0+0x10}
      - {series: 'topod_memory_full{instance="c"}', values: 0+0x10}
    alert_rule_test:
      - eval_time: 6m
        alertname: TopodMemoryHigh
        exp_alerts:
          - exp_labels: {severity: ticket, instance: a}
            exp_annotations:
              summary: a uses 80% of its memory limit.
              action: Run topoctl doctor to see what holds the memory. Delete data or raise the memory cap before writes are refused.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodmemoryhigh
      - eval_time: 6m
        alertname: TopodMemoryFull
        exp_alerts:
          - exp_labels: {severity: page, instance: b}
            exp_annotations:
              summary: b has reached its memory limit, so writes that add data are refused.
              action: Run topoctl doctor to see what holds the memory. Delete data or raise the memory cap; writes resume automatically.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodmemoryfull

  # A gap between two scrapes is reported with its start for ten minutes. A quick election is not,
  # nor is a single member that was cut off.
  - interval: 1m
    input_series:
      - {series: 'topod_last_write_outage_start_time_seconds{ensemble="gap",instance="a"}', values: 0 0 50+0x13}
      - {series: 'topod_last_write_outage_seconds{ensemble="gap",instance="a"}', values: 0 0 5+0x13}
      - {series: 'topod_votes{ensemble="gap",instance="a"}', values: 1+0x15}
      - {series: 'topod_quorum_voters{ensemble="gap",instance="a"}', values: 3+0x15}
      - {series: 'topod_last_write_outage_start_time_seconds{ensemble="gap",instance="b"}', values: 0 0 51+0x13}
      - {series: 'topod_last_write_outage_seconds{ensemble="gap",instance="b"}', values: 0 0 4+0x13}
      - {series: 'topod_votes{ensemble="gap",instance="b"}', values: 1+0x15}
      - {series: 'topod_last_write_outage_start_time_seconds{ensemble="gap",instance="c"}', values: 0 0 0+0x13}
      - {series: 'topod_last_write_outage_seconds{ensemble="gap",instance="c"}', values: 0 0 0+0x13}
      - {series: 'topod_votes{ensemble="gap",instance="c"}', values: 1+0x15}
      - {series: 'topod_last_write_outage_start_time_seconds{ensemble="lone",instance="d"}', values: 0 0 50+0x13}
      - {series: 'topod_last_write_outage_seconds{ensemble="lone",instance="d"}', values: 0 0 60+0x13}
      - {series: 'topod_votes{ensemble="lone",instance="d"}', values: 1+0x15}
      - {series: 'topod_quorum_voters{ensemble="lone",instance="d"}', values: 3+0x15}
      - {series: 'topod_last_write_outage_start_time_seconds{ensemble="lone",instance="e"}', values: 0 0 50+0x13}
      - {series: 'topod_last_write_outage_seconds{ensemble="lone",instance="e"}', values: 0 0 0.7+0x13}
      - {series: 'topod_votes{ensemble="lone",instance="e"}', values: 1+0x15}
      - {series: 'topod_last_write_outage_start_time_seconds{ensemble="lone",instance="f"}', values: 0 0 50+0x13}
      - {series: 'topod_last_write_outage_seconds{ensemble="lone",instance="f"}', values: 0 0 0.7+0x13}
      - {series: 'topod_votes{ensemble="lone",instance="f"}', values: 1+0x15}
    alert_rule_test:
      - {eval_time: 1m, alertname: TopodWriteOutage, exp_alerts: []}
      - eval_time: 3m
        alertname: TopodWriteOutage
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: gap}
            exp_annotations:
              summary: gap could commit no writes for more than 3 s, from 1970-01-01 00:00:51 +0000 UTC.
              action: Run topoctl doctor --since -30m to find the cause. An election normally pauses writes for less than a second.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodwriteoutage
      - {eval_time: 12m, alertname: TopodWriteOutage, exp_alerts: []}
