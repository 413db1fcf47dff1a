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
              action: Run topoctl doctor. If the server is healthy, read the error of this target in Prometheus.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topoddown
      - eval_time: 7m
        alertname: TopodQuorumAtRisk
        exp_alerts:
          - exp_labels: {severity: page, ensemble: global}
            exp_annotations:
              summary: One more voter failure in global loses quorum.
              action: Run topoctl status, then restart or replace the members that are down.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodquorumatrisk

  # An ensemble that cannot be scraped may still have a leader. A single server is its own.
  - interval: 10s
    input_series:
      - {series: 'up{job="topod",ensemble="torn",instance="a"}', values: '1x30'}
      - {series: 'topod_serving{ensemble="torn",instance="a"}', values: '0x30'}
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
          - exp_labels: {severity: page, ensemble: torn}
            exp_annotations:
              summary: No member of torn that can be scraped has a leader, so their writes fail.
              action: Run topoctl doctor. A majority of the voters must be up and able to reach each other.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodnoleader
    promql_expr_test:
      - expr: count by (ensemble) (ALERTS{alertname="TopodNoMetrics",alertstate="firing",severity="page"})
        eval_time: 4m
        exp_samples: [{labels: '{ensemble="gone"}', value: 1}]

  - name: slow writes, a starved server and a failed backup, but neither one pause nor a slow disk
    interval: 10s
    input_series:
      - {series: 'topod_write_duration_seconds_sum{ensemble="slow"}', values: '0+2x60'}
      - {series: 'topod_write_duration_seconds_count{ensemble="slow"}', values: '0+10x60'}
      - {series: 'topod_write_duration_seconds_sum{ensemble="distant"}', values: '0+0.85x60'}
      - {series: 'topod_write_duration_seconds_count{ensemble="distant"}', values: '0+10x60'}
      - {series: 'topod_write_duration_seconds_sum{ensemble="paused"}', values: '0x20 50x40'}
      - {series: 'topod_write_duration_seconds_count{ensemble="paused"}', values: '0x20 1x40'}
      - {series: 'topod_loop_stalled_seconds_total{ensemble="paused"}', values: '0x20 50x40'}
      - {series: 'topod_loop_stalled_seconds_total{ensemble="starved"}', values: '0+8x60'}
      - {series: 'topod_log_flush_duration_seconds_sum{ensemble="starved"}', values: '0+5x60'}
      - {series: 'topod_log_flush_duration_seconds_count{ensemble="starved"}', values: '0+100x60'}
      - {series: 'topod_last_backup_failed{ensemble="failed"}', values: '1x60'}
      - {series: 'topod_last_backup_failed{ensemble="slow"}', values: '0x60'}
      - {series: 'topod_disk_free_inodes{ensemble="inodes"}', values: '0x60'}
      - {series: 'topod_disk_free_inodes{ensemble="full"}', values: '0x60'}
      - {series: 'topod_disk_free_bytes{ensemble="full",directory="data"}', values: '0x60'}
    promql_expr_test:
      - expr: max by (alertname, ensemble) (max_over_time(ALERTS{alertstate="firing"}[9m]))
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="TopodSlowWrites",ensemble="slow"}', value: 1}
          - {labels: '{alertname="TopodStarved",ensemble="starved"}', value: 1}
          - {labels: '{alertname="TopodBackupFailed",ensemble="failed"}', value: 1}
          - {labels: '{alertname="TopodInodesLow",ensemble="inodes"}', value: 1}

  # Three stalls in two minutes are repeated ones. Two are not, and neither are rare ones or a restart.
  - interval: 10s
    input_series:
      - {series: 'topod_loop_pauses_total{ensemble="thrice"}', values: '0x20 1x3 2x3 3x40'}
      - {series: 'topod_loop_pauses_total{ensemble="twice"}', values: '0x20 1x3 2x40'}
      - {series: 'topod_loop_pauses_total{ensemble="rare"}', values: '0x12 1x12 2x12 3x12 4x12'}
      - {series: 'topod_loop_pauses_total{ensemble="restarted"}', values: '9x20 0x40'}
    promql_expr_test:
      - expr: max by (alertname, ensemble) (max_over_time(ALERTS{alertstate="firing"}[10m]))
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TopodRepeatedStalls",ensemble="thrice"}', value: 1}

  # Sessions that keep growing are a leak, also once the growth is small in comparison. Those of a
  # start, those that move during a restart of a member, and a small share of all are not. The alert
  # for a slow rollout ends with it.
  - interval: 10s
    input_series:
      - {series: 'topod_client_connections{ensemble="leaks",instance="a",address="10.0.0.1"}', values: '0+10x180'}
      - {series: 'topod_client_connections{ensemble="leases",instance="a",address="10.0.0.1"}', values: '1x180'}
      - {series: 'topod_client_leases{ensemble="leases",instance="a",address="10.0.0.1"}', values: '0+10x180'}
      - {series: 'topod_client_connections{ensemble="rollout",instance="a",address="10.0.0.1"}', values: '150+10x45 600x135'}
      - {series: 'topod_client_connections{ensemble="starts",instance="a",address="10.0.0.1"}', values: '0x30 0+100x5 500x150'}
      - {series: 'topod_client_connections{ensemble="moves",instance="a",address="10.0.0.1"}', values: '150x60 300x30 150x90'}
      - {series: 'topod_client_connections{ensemble="moves",instance="b",address="10.0.0.1"}', values: '150x55 stale _x34 150x90'}
      - {series: 'topod_client_connections{ensemble="minor",instance="a",address="10.0.0.1"}', values: '0+10x180'}
      - {series: 'topod_client_connections{ensemble="minor",instance="a",address="other"}', values: '5000x180'}
    promql_expr_test:
      - expr: max by (alertname, ensemble) (max_over_time(ALERTS{alertstate="firing"}[30m]))
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="TopodSessionLeak",ensemble="leaks"}', value: 1}
          - {labels: '{alertname="TopodSessionLeak",ensemble="leases"}', value: 1}
          - {labels: '{alertname="TopodSessionLeak",ensemble="rollout"}', value: 1}
      - expr: max by (alertname, ensemble) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples:
          - {labels: '{alertname="TopodSessionLeak",ensemble="leaks"}', value: 1}
          - {labels: '{alertname="TopodSessionLeak",ensemble="leases"}', value: 1}

  # Client loops: an import that touches two minutes is none, nor are several clients of a machine.
  - interval: 10s
    input_series:
      - {series: 'topod_client_written_bytes_per_second{ensemble="writes",client="10.0.0.1 digest:a"}', values: '2000000x60'}
      - {series: 'topod_client_written_bytes_per_second{ensemble="imports",client="10.0.0.1"}', values: '_x12 25000000x11 stale'}
      - {series: 'topod_client_written_bytes_per_second{ensemble="shared",client="10.0.0.1 digest:a"}', values: '600000x60'}
      - {series: 'topod_client_written_bytes_per_second{ensemble="shared",client="10.0.0.1 digest:b"}', values: '600000x60'}
      - {series: 'topod_client_failed_writes_per_second{ensemble="retries",client="10.0.0.1"}', values: '150x60'}
      - {series: 'topod_client_failed_writes_per_second{ensemble="pauses",client="10.0.0.1"}', values: '10x60'}
    promql_expr_test:
      - expr: max by (alertname, ensemble) (max_over_time(ALERTS{alertstate="firing"}[10m]))
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="TopodWriteLoop",ensemble="writes"}', value: 1}
          - {labels: '{alertname="TopodRetryLoop",ensemble="retries"}', value: 1}

  # Flushes of 2 ms are well, flushes of 50 ms are not; a disk that nobody writes to is not slow.
  - interval: 10s
    input_series:
      - {series: 'topod_log_flush_duration_seconds_sum{ensemble="e",instance="good"}', values: '0+0.2x60'}
      - {series: 'topod_log_flush_duration_seconds_count{ensemble="e",instance="good"}', values: '0+100x60'}
      - {series: 'topod_log_flush_duration_seconds_sum{ensemble="e",instance="slow"}', values: '0+6x60'}
      - {series: 'topod_log_flush_duration_seconds_count{ensemble="e",instance="slow"}', values: '0+100x60'}
      - {series: 'topod_log_flush_duration_seconds_sum{ensemble="e",instance="idle"}', values: '9x60'}
      - {series: 'topod_log_flush_duration_seconds_count{ensemble="e",instance="idle"}', values: '1x60'}
      # After a restart it has made as many fsyncs as before, or one more.
      - {series: 'topod_log_flush_duration_seconds_sum{ensemble="e",instance="same"}', values: '0.5x20 0.4x40'}
      - {series: 'topod_log_flush_duration_seconds_count{ensemble="e",instance="same"}', values: '9x60'}
      - {series: 'topod_log_flush_duration_seconds_sum{ensemble="e",instance="more"}', values: '0.05x20 0.04x40'}
      - {series: 'topod_log_flush_duration_seconds_count{ensemble="e",instance="more"}', values: '9x20 10x40'}
      - {series: 'process_start_time_seconds{ensemble="e",instance="more"}', values: '1x20 205x40'}
    alert_rule_test:
      - eval_time: 5m
        alertname: TopodSlowDisk
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, instance: slow}
            exp_annotations:
              summary: An fsync takes 60ms on slow of e.
              action: Every write waits for an fsync on a majority. Check the disk with iostat -x 1, and give dataDir a dedicated disk.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodslowdisk

  # The rest, at once: each fires for what it is made for and not for its neighbour.
  - interval: 10s
    input_series:
      - {series: 'topod_loop_answered{ensemble="e",instance="a"}', values: '0x60'}
      - {series: 'topod_loop_answered{ensemble="e",instance="b"}', values: '1x60'}
      - {series: 'topod_no_disk_space{ensemble="e",instance="a"}', values: '1x60'}
      - {series: 'topod_no_disk_space{ensemble="e",instance="b"}', values: '0x60'}
      - {series: 'topod_follower_lag_transactions{ensemble="e",server="2"}', values: '20000x60'}
      - {series: 'topod_follower_lag_transactions{ensemble="e",server="3"}', values: '20x60'}
      - {series: 'topod_follower_lag_seconds{ensemble="e",server="3"}', values: '5x60'}
      - {series: 'topod_follower_lag_transactions{ensemble="e",server="4"}', values: '20000x60'}
      - {series: 'topod_follower_lag_seconds{ensemble="e",server="4"}', values: '0.1x60'}
      # Each time the same one is back before it is asked who leads.
      - {series: 'topod_leader_id{ensemble="e",instance="a"}', values: '1x60'}
      - {series: 'topod_epoch{ensemble="e",instance="a"}', values: '1 2 3 4 5 6 7 8 9 10x52'}
      - {series: 'topod_epoch{ensemble="f",instance="a"}', values: '1x30 2x30'}
      - {series: 'topod_digest_mismatches_total{ensemble="e",instance="a"}', values: '0x30 1x30'}
      - {series: 'topod_diverged{ensemble="e",instance="a"}', values: '0x60'}
      - {series: 'topod_checkpoint_age_seconds{ensemble="e",instance="a"}', values: '0+10x60'}
      - {series: 'topod_store_used_bytes{ensemble="e",instance="a"}', values: '81x60'}
      - {series: 'topod_store_map_bytes{ensemble="e",instance="a"}', values: '100x60'}
      - {series: 'topod_store_used_bytes{ensemble="e",instance="b"}', values: '79x60'}
      - {series: 'topod_store_map_bytes{ensemble="e",instance="b"}', values: '100x60'}
      - {series: 'topod_sessions_lost_total{ensemble="e",instance="a"}', values: '0+1x60'}
      - {series: 'topod_lock_long_wait_seconds{ensemble="e",instance="a",path="/k/commerce/locks"}',
         values: '0+10x60'}
      - {series: 'topod_tls_revocation_list_expiry_seconds{ensemble="e",instance="a"}', values: '8000x60'}
      - {series: 'topod_tls_revocation_list_lifetime_seconds{ensemble="e",instance="a"}', values: '86400x60'}
      - {series: 'topod_tls_revocation_list_expiry_seconds{ensemble="e",instance="b"}', values: '9000x60'}
      - {series: 'topod_tls_revocation_list_lifetime_seconds{ensemble="e",instance="b"}', values: '86400x60'}
    alert_rule_test:
      - eval_time: 6m
        alertname: TopodRevocationListEnds
        exp_alerts:
          - exp_labels: {severity: page, ensemble: e, instance: a}
            exp_annotations:
              summary: A revocation list of a of e expires in 2h 13m 20s.
              action: Install the CA's next list. Without a valid list, all certificates from that CA are refused.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodrevocationlistends
      - eval_time: 6m
        alertname: TopodLoopStuck
        exp_alerts:
          - exp_labels: {severity: page, ensemble: e, instance: a}
            exp_annotations:
              summary: The event loop of a of e is not responding.
              action: Its clients hang. Take a stack trace of the process, then restart it.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodloopstuck
      - eval_time: 6m
        alertname: TopodNoDiskSpace
        exp_alerts:
          - exp_labels: {severity: page, ensemble: e, instance: a}
            exp_annotations:
              summary: a of e refuses writes because a disk is full.
              action: Free disk space (topoctl status shows each member's). Writes resume automatically.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodnodiskspace
      - eval_time: 6m
        alertname: TopodFollowerLags
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, server: "2"}
            exp_annotations:
              summary: Server 2 of e is far behind its leader.
              action: Its reads are stale. Stop no other voter. Check its fsync latency (topod_log_flush_duration_seconds) and its network.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodfollowerlags
          - exp_labels: {severity: ticket, ensemble: e, server: "3"}
            exp_annotations:
              summary: Server 3 of e is far behind its leader.
              action: Its reads are stale. Stop no other voter. Check its fsync latency (topod_log_flush_duration_seconds) and its network.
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
          - exp_labels: {severity: page, ensemble: e, instance: a}
            exp_annotations:
              summary: The data of a of e has diverged from that of the majority.
              action: Keep its damaged-N directory. Run topoctl doctor to see whether acknowledged writes were lost.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topoddiverged
      - eval_time: 6m
        alertname: TopodCheckpointOld
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, instance: a}
            exp_annotations:
              summary: a of e has changes older than a minute that are not checkpointed.
              action: A restart would be slow. Check whether its disk is slow or full.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodcheckpointold
      - eval_time: 6m
        alertname: TopodStoreNearlyFull
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, instance: a}
            exp_annotations:
              summary: The on-disk database of a of e uses over 80% of its memory map.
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
          - exp_labels: {severity: ticket, ensemble: e, path: /k/commerce/locks}
            exp_annotations:
              summary: A client has waited over five minutes for the lock /k/commerce/locks in e.
              action: Run topoctl locks to see the holder and its reason.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodlockwait

  - name: a disk that stalls repeatedly between quick fsyncs, but not one that stalls once
    interval: 10s
    input_series:
      - {series: 'topod_log_flush_duration_seconds_sum{instance="often"}', values: 0+4x30}
      - {series: 'topod_log_flush_duration_seconds_count{instance="often"}', values: 0+1001x30}
      - {series: 'topod_log_flush_duration_seconds_bucket{instance="often",le="1.048576"}', values: 0+1000x30}
      - {series: 'topod_log_flush_duration_seconds_bucket{instance="often",le="+Inf"}', values: 0+1001x30}
      - {series: 'topod_log_flush_duration_seconds_count{instance="once"}', values: 0x18 1x12}
      - {series: 'topod_log_flush_duration_seconds_bucket{instance="once",le="1.048576"}', values: 0x30}
      - {series: 'topod_log_flush_duration_seconds_bucket{instance="once",le="+Inf"}', values: 0x18 1x12}
    promql_expr_test:
      - expr: count by (instance) (ALERTS{alertname="TopodSlowDisk",alertstate="firing"})
        eval_time: 280s
        exp_samples: [{labels: '{instance="often"}', value: 1}]

  - name: a full disk leaves a bare quorum of three voters, but not of five
    interval: 1m
    input_series:
      - {series: 'topod_serving{ensemble="three",instance="a"}', values: 1x3}
      - {series: 'topod_votes{ensemble="three",instance="a"}', values: 1x3}
      - {series: 'topod_disk_free_bytes{ensemble="three",instance="a"}', values: 0x3}
      - {series: 'topod_quorum_voters{ensemble="three",instance="a"}', values: 3x3}
      - {series: 'topod_available_voters{ensemble="three",instance="a"}', values: 3x3}
      - {series: 'topod_serving{ensemble="five",instance="a"}', values: 1x3}
      - {series: 'topod_votes{ensemble="five",instance="a"}', values: 1x3}
      - {series: 'topod_disk_free_bytes{ensemble="five",instance="a"}', values: 0x3}
      - {series: 'topod_quorum_voters{ensemble="five",instance="a"}', values: 5x3}
      - {series: 'topod_available_voters{ensemble="five",instance="a"}', values: 5x3}
    promql_expr_test:
      - expr: count by (ensemble) (ALERTS{alertname="TopodQuorumAtRisk",alertstate="firing"})
        eval_time: 2m
        exp_samples: [{labels: '{ensemble="three"}', value: 1}]

  - name: clients that are refused or keep losing sessions, but not those of one failed machine
    interval: 20s
    input_series:
      - {series: 'topod_client_failures{ensemble="e",instance="a",reason="quota",client="10.0.0.1",path="/q"}', values: 7x9}
      - {series: 'topod_client_failures{ensemble="e",instance="b",reason="quota",client="other"}', values: 3x9}
      - {series: 'topod_client_failures{ensemble="e",instance="a",reason="session_unknown",client="10.0.0.2"}', values: 20 50x8}
      - {series: 'topod_client_failures{ensemble="e",instance="a",reason="session_lost",client="10.0.0.2"}', values: 20 50x8}
      - {series: 'topod_client_failures{ensemble="e",instance="a",reason="session_lost",client="10.0.0.3",path="/l"}', values: 1x3 2x5}
      - {series: 'topod_client_failures{ensemble="e",instance="b",reason="session_lost",client="10.0.0.3",path="/l"}', values: _x6 1x3}
    alert_rule_test:
      - eval_time: 3m
        alertname: TopodClientsRefused
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, reason: quota}
            exp_annotations:
              summary: e refuses or delays clients (quota). The main client is 10.0.0.1, at /q.
              action: Run topoctl doctor, which has the remedy for each reason.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodclientsrefused
      - eval_time: 3m
        alertname: TopodClientLosesSessions
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, client: 10.0.0.3}
            exp_annotations:
              summary: The client 10.0.0.3 of e keeps losing its session. It had a lock or an ephemeral znode at /l.
              action: Check that client for crashes, long pauses and packet loss, or give it a longer session timeout.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodclientlosessessions

  - name: one lock is abandoned, another has a connected holder, and an election has a leader
    interval: 1m
    input_series:
      - {series: 'topod_lock_abandoned{ensemble="e",instance="a",path="/dead/locks"}', values: 1x10}
      - {series: 'topod_lock_abandoned{ensemble="e",instance="b",path="/dead/locks"}', values: 1x10}
      - {series: 'topod_lock_abandoned{ensemble="e",instance="a",path="/live/locks"}', values: 1x10}
      - {series: 'topod_lock_abandoned{ensemble="e",instance="b",path="/live/locks"}', values: 0x10}
      - {series: 'topod_lock_longest_hold_seconds{ensemble="e",path="/dead"}', values: 600+60x10}
      - {series: 'topod_lock_ends_total{ensemble="e",path="/dead",end="given_up"}', values: 0+1x10}
      - {series: 'topod_lock_longest_hold_seconds{ensemble="e",path="/live"}', values: 600+60x10}
      - {series: 'topod_lock_ends_total{ensemble="e",path="/live",end="given_up"}', values: 3x10}
      - {series: 'topod_lock_longest_hold_seconds{ensemble="e",path="/elections"}', values: 0x10}
      - {series: 'topod_lock_ends_total{ensemble="e",path="/elections",end="given_up"}', values: 0+1x10}
    alert_rule_test:
      - eval_time: 2m
        alertname: TopodLockAbandoned
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, path: /dead/locks}
            exp_annotations:
              summary: The Vitess lock /dead/locks in e seems abandoned, and will not expire soon.
              action: Run topoctl locks to see the holder, and the command that breaks the lock.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodlockabandoned
      - eval_time: 2m
        alertname: TopodLockTimeouts
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, path: /dead}
            exp_annotations:
              summary: A lock below /dead in e has been held for over ten minutes, and clients give up waiting.
              action: Run topoctl locks to see the holder and its reason.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodlocktimeouts

  - name: memory is high on a, full on b, and without a cap on c
    interval: 1m
    input_series:
      - {series: 'topod_memory_used_bytes{ensemble="e",instance="a", kind="znodes"}', values: 50+0x10}
      - {series: 'topod_memory_used_bytes{ensemble="e",instance="a", kind="watches"}', values: 30+0x10}
      - {series: 'topod_memory_limit_bytes{ensemble="e",instance="a"}', values: 100+0x10}
      - {series: 'topod_memory_full{ensemble="e",instance="a"}', values: 0+0x10}
      - {series: 'topod_memory_used_bytes{ensemble="e",instance="b", kind="znodes"}', values: 100+0x10}
      - {series: 'topod_memory_limit_bytes{ensemble="e",instance="b"}', values: 100+0x10}
      - {series: 'topod_memory_full{ensemble="e",instance="b"}', values: 1+0x10}
      - {series: 'topod_memory_used_bytes{ensemble="e",instance="c", kind="znodes"}', values: 100+0x10}
      - {series: 'topod_memory_limit_bytes{ensemble="e",instance="c"}', values: 0+0x10}
      - {series: 'topod_memory_full{ensemble="e",instance="c"}', values: 0+0x10}
    alert_rule_test:
      - eval_time: 6m
        alertname: TopodMemoryHigh
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, instance: a}
            exp_annotations:
              summary: a of e uses 80% of its memory limit.
              action: Run topoctl doctor to see what holds the memory. Delete data or raise the memory cap before writes are refused.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodmemoryhigh
      - eval_time: 6m
        alertname: TopodMemoryFull
        exp_alerts:
          - exp_labels: {severity: page, ensemble: e, instance: b}
            exp_annotations:
              summary: b of e has reached its memory limit, so writes that add data are refused.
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

  - name: a member that is not scraped counts, unless the leader misses it
    interval: 1m
    input_series:
      - {series: 'topod_serving{ensemble="stale",instance="a"}', values: '1x5'}
      - {series: 'topod_votes{ensemble="stale",instance="a"}', values: '1x5'}
      - {series: 'topod_quorum_voters{ensemble="stale",instance="a"}', values: '3x5'}
      - {series: 'topod_role{ensemble="stale",instance="a",role="leader"}', values: '1x5'}
      - {series: 'topod_available_voters{ensemble="stale",instance="a"}', values: '3x5'}
      - {series: 'topod_serving{ensemble="leader_stale",instance="b"}', values: '1x5'}
      - {series: 'topod_votes{ensemble="leader_stale",instance="b"}', values: '1x5'}
      - {series: 'topod_quorum_voters{ensemble="leader_stale",instance="b"}', values: '3x5'}
      - {series: 'topod_role{ensemble="leader_stale",instance="b",role="leader"}', values: '0x5'}
      - {series: 'topod_available_voters{ensemble="leader_stale",instance="b"}', values: '3x5'}
      - {series: 'topod_serving{ensemble="thin",instance="c"}', values: '1x5'}
      - {series: 'topod_votes{ensemble="thin",instance="c"}', values: '1x5'}
      - {series: 'topod_quorum_voters{ensemble="thin",instance="c"}', values: '3x5'}
      - {series: 'topod_role{ensemble="thin",instance="c",role="leader"}', values: '1x5'}
      - {series: 'topod_available_voters{ensemble="thin",instance="c"}', values: '2x5'}
      - {series: 'topod_serving{ensemble="thin",instance="d"}', values: '1x5'}
      - {series: 'topod_votes{ensemble="thin",instance="d"}', values: '1x5'}
      - {series: 'topod_quorum_voters{ensemble="thin",instance="d"}', values: '3x5'}
      - {series: 'topod_role{ensemble="thin",instance="d",role="leader"}', values: '0x5'}
      - {series: 'topod_available_voters{ensemble="thin",instance="d"}', values: '3x5'}
    alert_rule_test:
      - eval_time: 3m
        alertname: TopodQuorumAtRisk
        exp_alerts:
          - exp_labels: {severity: page, ensemble: thin}
            exp_annotations:
              summary: One more voter failure in thin loses quorum.
              action: Run topoctl status, then restart or replace the members that are down.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodquorumatrisk

  - name: a firewall around server 1 gives one alert
    interval: 1m
    input_series:
      - {series: 'topod_peer_linked{ensemble="e",instance="1",server="2"}', values: '0x5'}
      - {series: 'topod_peer_linked{ensemble="e",instance="1",server="3"}', values: '0x5'}
      - {series: 'topod_peer_linked{ensemble="e",instance="2",server="1"}', values: '0x5'}
      - {series: 'topod_peer_linked{ensemble="e",instance="2",server="3"}', values: '1x5'}
      - {series: 'topod_peer_linked{ensemble="e",instance="3",server="1"}', values: '0x5'}
      - {series: 'topod_peer_linked{ensemble="e",instance="3",server="2"}', values: '1x5'}
    alert_rule_test:
      - eval_time: 3m
        alertname: TopodPeerUnlinked
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, server: "1"}
            exp_annotations:
              summary: Server 1 of e has no peer connection to 2 of the other members.
              action: Run topoctl doctor for the connection error. If the server is running, check the firewall on its peer port.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodpeerunlinked

  - name: disks and files
    interval: 1m
    input_series:
      - {series: 'topod_disk_free_bytes{ensemble="e",instance="a",directory="data"}', values: '3x70'}
      - {series: 'topod_disk_size_bytes{ensemble="e",instance="a",directory="data"}', values: '100x70'}
      - {series: 'topod_disk_free_bytes{ensemble="e",instance="a",directory="log"}', values: '3x70'}
      - {series: 'topod_disk_size_bytes{ensemble="e",instance="a",directory="log"}', values: '100x70'}
      - {series: 'topod_disk_free_bytes{ensemble="e",instance="roomy",directory="data"}', values: '11e9x70'}
      - {series: 'topod_disk_size_bytes{ensemble="e",instance="roomy",directory="data"}', values: '100e9x70'}
      - {series: 'topod_disk_free_bytes{ensemble="e",instance="huge",directory="data"}', values: '5e10x70'}
      - {series: 'topod_disk_size_bytes{ensemble="e",instance="huge",directory="data"}', values: '1e12x70'}
      - {series: 'topod_data_directory_lost{ensemble="e",instance="a"}', values: '0x70'}
      - {series: 'topod_data_directory_lost{ensemble="e",instance="b"}', values: '1x70'}
      - {series: 'topod_no_disk_space{ensemble="e",instance="b"}', values: '1x70'}
      - {series: 'topod_restart_would_fail{ensemble="e",instance="a"}', values: '1x70'}
      - {series: 'topod_tls_files_unusable{ensemble="e",instance="a",port="client"}', values: '1x70'}
      - {series: 'topod_restart_would_fail{ensemble="e",instance="b"}', values: '0x70'}
      - {series: 'topod_tls_files_unusable{ensemble="e",instance="b",port="client"}', values: '1x70'}
      - {series: 'topod_restart_would_fail{ensemble="e",instance="c"}', values: '0x70'}
      - {series: 'topod_tls_files_unusable{ensemble="e",instance="c",port="client"}', values: '0x70'}
      - {series: 'topod_file_differs{ensemble="e",instance="a"}', values: '1x70'}
      - {series: 'topod_file_differs{ensemble="e",instance="b"}', values: '1x30 0x39'}
      - {series: 'topod_history_failures_total{ensemble="e",instance="a"}', values: '0+1x70'}
      - {series: 'topod_history_failures_total{ensemble="e",instance="b"}', values: '4x70'}
    alert_rule_test:
      - eval_time: 3m
        alertname: TopodDiskLow
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, instance: a}
            exp_annotations:
              summary: A disk of a of e has only 3% free.
              action: Free space or enlarge the disk before writes are refused. topoctl status shows the free space of each member.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topoddisklow
      - eval_time: 3m
        alertname: TopodDataDirectoryLost
        exp_alerts:
          - exp_labels: {severity: page, ensemble: e, instance: b}
            exp_annotations:
              summary: The data directory of b of e was deleted, moved or hidden by a mount while the server was running.
              action: Do not restart it yet. Run topoctl doctor, which tells these cases apart.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topoddatadirectorylost
      - {eval_time: 3m, alertname: TopodNoDiskSpace, exp_alerts: []}
      - eval_time: 3m
        alertname: TopodRestartWouldFail
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, instance: a}
            exp_annotations:
              summary: The configuration, key or data files of a of e are unusable, so it would not survive a restart.
              action: Do not restart it. Run topoctl doctor to see which file is affected, and fix that file.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodrestartwouldfail
          - exp_labels: {severity: ticket, ensemble: e, instance: b}
            exp_annotations:
              summary: The configuration, key or data files of b of e are unusable, so it would not survive a restart.
              action: Do not restart it. Run topoctl doctor to see which file is affected, and fix that file.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodrestartwouldfail
      - eval_time: 8m
        alertname: TopodHistoryInterrupted
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, instance: a}
            exp_annotations:
              summary: a of e has had no space or an error for its history within ten minutes, so a restore to a point in time may fail.
              action: Check the free space of its disk, and its log for the error.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodhistoryinterrupted
      - {eval_time: 20m, alertname: TopodFileDiffers, exp_alerts: []}
      - eval_time: 65m
        alertname: TopodFileDiffers
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, instance: a}
            exp_annotations:
              summary: The configuration file of a of e lists other members than the ensemble has.
              action: Update its server.N entries to match topoctl member list.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodfilediffers

  - name: a renewal ends the alert when it is installed, not when it is issued
    interval: 1m
    input_series:
      - {series: 'topod_tls_client_certificate_expiry_seconds{ensemble="e",instance="a",client="vitess"}', values: '172800x4 31536000x15'}
      - {series: 'topod_tls_presented_certificate_expiry_seconds{ensemble="e",instance="a",client="vitess"}', values: '172800x7 31536000x12'}
      - {series: 'topod_tls_presented_certificate_expiry_seconds{ensemble="e",instance="b",client="vitess"}', values: '172800x14 31536000x5'}
    alert_rule_test:
      - eval_time: 10m
        alertname: TopodClientCertificateExpires
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, client: vitess}
            exp_annotations:
              summary: The certificate of the client vitess of e expires in 2d 0h 0m 0s.
              action: Renew it with topoctl client NAME or your issuer, and make the client load it. Revoke a client that is no longer used.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodclientcertificateexpires
      - {eval_time: 16m, alertname: TopodClientCertificateExpires, exp_alerts: []}

  - name: certificates, and failures of clients
    interval: 1m
    input_series:
      - {series: 'topod_tls_client_certificate_expiry_seconds{ensemble="e",instance="a",client="vtgate"}', values: '864000x20'}
      - {series: 'topod_tls_client_certificate_expiry_seconds{ensemble="e",instance="b",client="vtgate"}', values: '864000x20'}
      - {series: 'topod_tls_client_certificate_expiry_seconds{ensemble="e",instance="a",client="vtctld"}', values: '8640000x20'}
      - {series: 'topod_tls_client_certificate_expiry_seconds{ensemble="e",instance="a",client="gone"}', values: '-864000x20'}
      - {series: 'topod_tls_ca_expiry_seconds{ensemble="e",instance="a",port="client"}', values: '4320000x20'}
      - {series: 'topod_tls_ca_expiry_seconds{ensemble="f",instance="b",port="client"}', values: '8640000x20'}
      - {series: 'topod_tls_handshake_failures_total{ensemble="e",instance="a",reason="certificate"}', values: '0 20x19'}
      - {series: 'topod_tls_handshake_failures_total{ensemble="e",instance="a",reason="silent"}', values: '0+60x20'}
      - {series: 'topod_tls_handshake_failures_total{ensemble="e",instance="a",reason="not_tls"}', values: '0 1x19'}
      - {series: 'topod_denied_requests_total{ensemble="e",instance="a"}', values: '0 20x19'}
      - {series: 'topod_denied_requests_total{ensemble="f",instance="b"}', values: '0 2x19'}
      - {series: 'topod_oversized_requests_total{ensemble="e",instance="a"}', values: '0 1x19'}
      - {series: 'topod_duplicate_server_refusals_total{ensemble="e",instance="a"}', values: '0 1x19'}
    alert_rule_test:
      - eval_time: 3m
        alertname: TopodClientCertificateExpires
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, client: vtgate}
            exp_annotations:
              summary: The certificate of the client vtgate of e expires in 10d 0h 0m 0s.
              action: Renew it with topoctl client NAME or your issuer, and make the client load it. Revoke a client that is no longer used.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodclientcertificateexpires
      - eval_time: 3m
        alertname: TopodCaExpires
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e}
            exp_annotations:
              summary: The CA of e expires in 50d 0h 0m 0s.
              action: Replace the CA, and then every client certificate.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodcaexpires
      - eval_time: 3m
        alertname: TopodHandshakesRefused
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e, reason: certificate}
            exp_annotations:
              summary: TLS handshakes with clients of e are failing (certificate).
              action: Run topoctl doctor --since -15m to see the address and certificate of each client.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodhandshakesrefused
      - eval_time: 3m
        alertname: TopodRequestsDenied
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e}
            exp_annotations:
              summary: Requests to e are denied for lack of permission.
              action: Run topoctl doctor --since -15m to see the client and the path, and check the ACL with topoctl acl.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodrequestsdenied
      - eval_time: 3m
        alertname: TopodRequestsTooLarge
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e}
            exp_annotations:
              summary: Requests to e exceed jute.maxbuffer.
              action: Run topoctl doctor --since -15m to see the client and the size. Write smaller values, or raise jute.maxbuffer on all members.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodrequeststoolarge
      - eval_time: 3m
        alertname: TopodDuplicateServer
        exp_alerts:
          - exp_labels: {severity: ticket, ensemble: e}
            exp_annotations:
              summary: Two processes of e use the same server id.
              action: Run topoctl doctor --since -15m for the address of the second process, and stop it. It is usually a cloned machine.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodduplicateserver
      - {eval_time: 15m, alertname: TopodRequestsTooLarge, exp_alerts: []}

  # A server of another ensemble, and an ensemble without a revocation. Servers that do not serve
  # raise neither alert.
  - interval: 10s
    input_series:
      - {series: 'topod_serving{ensemble="p/one",instance="a"}', values: '1x60'}
      - {series: 'topod_serving{ensemble="p/one",instance="b"}', values: '1x60'}
      - {series: 'topod_serving{ensemble="p/two",instance="c"}', values: '1x60'}
      - {series: 'topod_serving{ensemble="p/two",instance="d"}', values: '0x60'}
      - {series: 'topod_serving{ensemble="q/one",instance="e"}', values: '1x60'}
      - {series: 'topod_cluster_info{ensemble="p/one",instance="a",ensemble_id="0x1"}', values: '1x60'}
      - {series: 'topod_cluster_info{ensemble="p/one",instance="b",ensemble_id="0x2"}', values: '1x60'}
      - {series: 'topod_cluster_info{ensemble="p/two",instance="c",ensemble_id="0x3"}', values: '1x60'}
      - {series: 'topod_cluster_info{ensemble="p/two",instance="d",ensemble_id="0x4"}', values: '1x60'}
      - {series: 'topod_client_revocations_checksum{ensemble="p/one",instance="a",deployment_name="p"}', values: '9x60'}
      - {series: 'topod_client_revocations_checksum{ensemble="p/two",instance="c",deployment_name="p"}', values: '5x30 9x30'}
      - {series: 'topod_client_revocations_checksum{ensemble="p/two",instance="d",deployment_name="p"}', values: '5x60'}
      - {series: 'topod_client_revocations_checksum{ensemble="q/one",instance="e",deployment_name="q"}', values: '1x60'}
    alert_rule_test:
      - eval_time: 1m
        alertname: TopodForeignServer
        exp_alerts:
          - exp_labels: {severity: page, ensemble: p/one}
            exp_annotations:
              summary: The servers of p/one belong to different ensembles, so its clients see different trees.
              action: Run topoctl doctor on a member. Either an address leads to the wrong machine, or init was repeated on a reinstalled one.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodforeignserver
      - {eval_time: 2m, alertname: TopodRevocationMissing, exp_alerts: []}
      - eval_time: 4m
        alertname: TopodRevocationMissing
        exp_alerts:
          - exp_labels: {severity: page, ensemble: p/two, deployment_name: p}
            exp_annotations:
              summary: p/two still accepts a client that its deployment has revoked.
              action: Run topoctl cells sync, and check the timer or the keeper pod that should run it.
              runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodrevocationmissing
      - {eval_time: 6m, alertname: TopodRevocationMissing, exp_alerts: []}
