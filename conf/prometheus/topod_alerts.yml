# Alerting rules for topod. The label `ensemble` comes from the scrape configuration. Severity `page`
# needs a response now, `ticket` on the next working day. Each runbook_url points at the manual that
# the package installs; replace its prefix if you publish the manual on a web server.
# The thresholds are those of `topoctl doctor`.
groups:
  - name: topod
    rules:
      - alert: TopodDown
        expr: up{job="topod"} == 0
        for: 30s
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.ensemble }} is down or cannot be scraped.'
          action: Run topoctl doctor. If the server is healthy, read the error of this target in Prometheus.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topoddown

      - alert: TopodLoopStuck
        # A server that has just started may still be loading its data.
        expr: topod_loop_answered == 0 unless on (instance) time() - process_start_time_seconds < 600
        for: 30s
        labels: {severity: page}
        annotations:
          summary: The event loop of {{ $labels.instance }} of {{ $labels.ensemble }} is not responding.
          action: Its clients hang. Take a stack trace of the process, then restart it.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodloopstuck

      - alert: TopodRestarts
        expr: changes(process_start_time_seconds{job="topod"}[30m]) > 3
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.ensemble }} restarted more than 3 times in 30 minutes.'
          action: Read the server's log; the last lines before each exit give the cause.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodrestarts

      - alert: TopodNotServing
        expr: topod_serving == 0
        for: 30s
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.ensemble }} is running but not serving clients.'
          action: Run topoctl four srvr to see why, and check its peer connections (topod_peer_linked).
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodnotserving

      - alert: TopodNoMetrics
        expr: count by (ensemble) (up{job="topod"}) unless count by (ensemble) (topod_serving)
        for: 15s
        labels: {severity: page}
        annotations:
          summary: Prometheus gets the state of no member of {{ $labels.ensemble }}. Either all are down, or only the scrapes fail.
          action: Run topoctl doctor. If the ensemble is healthy, read the errors of its targets in Prometheus, and check its certificate.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodnometrics

      - alert: TopodNoLeader
        # A serving member has a leader, whether or not the leader can be scraped.
        expr: max by (ensemble) (topod_serving) == 0
        for: 15s
        labels: {severity: page}
        annotations:
          summary: No member of {{ $labels.ensemble }} that can be scraped has a leader, so their writes fail.
          action: Run topoctl doctor. A majority of the voters must be up and able to reach each other.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodnoleader

      - alert: TopodQuorumAtRisk
        # If no member serves, quorum is already lost, and TopodNoLeader fires. A member that is not
        # scraped counts if the leader reports it, or if a follower does while the leader is not scraped.
        # A voter with a nearly full disk cannot be relied on.
        expr: >
          sum by (ensemble) (topod_serving * topod_votes) > 0
          <= floor(max by (ensemble) (topod_quorum_voters) / 2) + 1
          and max by (ensemble) (topod_quorum_voters) > 1
          unless (max by (ensemble) (topod_available_voters and ignoring (role) topod_role{role="leader"} == 1)
            or max by (ensemble) (topod_available_voters and topod_serving == 1))
          > floor(max by (ensemble) (topod_quorum_voters) / 2) + 1
          or count by (ensemble) (topod_serving * topod_votes == 1 and on (ensemble, instance) topod_disk_free_bytes < 256 * 2^20)
          == (ceil(max by (ensemble) (topod_quorum_voters) / 2) - 1 > 0)
        for: 1m
        labels: {severity: page}
        annotations:
          summary: One more voter failure in {{ $labels.ensemble }} loses quorum.
          action: Run topoctl status, then restart or replace the members that are down.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodquorumatrisk

      - alert: TopodSlowWrites
        # One pause, such as an election, leaves the window before the alert fires.
        expr: >
          max by (ensemble) (rate(topod_write_duration_seconds_sum[2m])
            / (rate(topod_write_duration_seconds_count[2m]) > 0)) > 0.1
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: Writes to a member of {{ $labels.ensemble }} take {{ $value | humanizeDuration }} on average.
          action: Run topoctl doctor, which tells a slow disk, a slow network, a starved server and a heavy client apart.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodslowwrites

      - alert: TopodStarved
        # Requests wait in the kernel meanwhile, so the server's own latencies can look normal.
        expr: rate(topod_loop_stalled_seconds_total[2m]) > 0.25
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.ensemble }} is stalled for {{ $value | humanizePercentage }} of the time, so its requests are slow.'
          action: Look for a CPU limit, other busy processes, steal time or swapping.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodstarved

      - alert: TopodRepeatedStalls
        # The difference is exact, whereas increase() would extrapolate two stalls to three.
        expr: >
          max_over_time((topod_loop_pauses_total - topod_loop_pauses_total offset 2m)[5m:15s]) >= 3
          unless rate(topod_loop_stalled_seconds_total[2m]) > 0.25
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.ensemble }} stalled {{ $value }} times in two minutes, each time for a second or more.'
          action: Check whether the process is suspended, the machine is frozen or migrated, or memory runs short.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodrepeatedstalls

      - alert: TopodSlowDisk
        # Across a restart, Prometheus may detect the reset of only one of the two counters. A starved
        # server measures its stalls as part of its fsyncs. Repeated fsyncs of over a second count
        # even if many quick ones keep the mean low.
        expr: >
          (rate(topod_log_flush_duration_seconds_sum[2m])
            / (rate(topod_log_flush_duration_seconds_count[2m]) > 0) > 0.05
          or histogram_quantile(1, rate(topod_log_flush_duration_seconds_bucket[2m]))
            and increase(topod_log_flush_duration_seconds_count[2m])
              - ignoring (le) increase(topod_log_flush_duration_seconds_bucket{le=~"1[.]048.*"}[2m]) >= 3)
          unless changes(process_start_time_seconds[2m]) > 0
          unless 2 * rate(topod_loop_stalled_seconds_total[2m]) > rate(topod_log_flush_duration_seconds_sum[2m])
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: An fsync takes {{ $value | humanizeDuration }} on {{ $labels.instance }} of {{ $labels.ensemble }}.
          action: Every write waits for an fsync on a majority. Check the disk with iostat -x 1, and give dataDir a dedicated disk.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodslowdisk

      - alert: TopodNoDiskSpace
        expr: topod_no_disk_space == 1 unless topod_data_directory_lost == 1
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.ensemble }} refuses writes because a disk is full.'
          action: Free disk space (topoctl status shows each member's). Writes resume automatically.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodnodiskspace

      - alert: TopodMemoryFull
        expr: topod_memory_full == 1
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.ensemble }} has reached its memory limit, so writes that add data are refused.'
          action: Run topoctl doctor to see what holds the memory. Delete data or raise the memory cap; writes resume automatically.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodmemoryfull

      - alert: TopodMemoryHigh
        expr: >
          sum without (kind) (topod_memory_used_bytes) / (topod_memory_limit_bytes > 0) > 0.75
          unless topod_memory_full == 1
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.ensemble }} uses {{ $value | humanizePercentage }} of its memory limit.'
          action: Run topoctl doctor to see what holds the memory. Delete data or raise the memory cap before writes are refused.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodmemoryhigh

      - alert: TopodFollowerLags
        # A leader before 0.3.0 reports only the number of transactions.
        expr: topod_follower_lag_seconds > 1 or (topod_follower_lag_transactions > 10000 unless topod_follower_lag_seconds)
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: Server {{ $labels.server }} of {{ $labels.ensemble }} is far behind its leader.
          action: Its reads are stale. Stop no other voter. Check its fsync latency (topod_log_flush_duration_seconds) and its network.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodfollowerlags

      - alert: TopodPeerUnlinked
        # A server that is cut off misses all others, too. Only the most missed servers are reported.
        expr: >
          count by (ensemble, server) (topod_peer_linked == 0) == on (ensemble) group_left
          max by (ensemble) (count by (ensemble, server) (topod_peer_linked == 0))
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: Server {{ $labels.server }} of {{ $labels.ensemble }} has no peer connection to {{ $value }} of the other members.
          action: Run topoctl doctor for the connection error. If the server is running, check the firewall on its peer port.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodpeerunlinked

      - alert: TopodLeaderChanges
        # The leader's id would miss a leader that is deposed and re-elected between two scrapes.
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
          summary: The data of {{ $labels.instance }} of {{ $labels.ensemble }} has diverged from that of the majority.
          action: Keep its damaged-N directory. Run topoctl doctor to see whether acknowledged writes were lost.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topoddiverged

      - alert: TopodCheckpointOld
        expr: topod_checkpoint_age_seconds > 60
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.ensemble }} has changes older than a minute that are not checkpointed.'
          action: A restart would be slow. Check whether its disk is slow or full.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodcheckpointold

      - alert: TopodStoreNearlyFull
        expr: topod_store_used_bytes / topod_store_map_bytes > 0.8
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: The on-disk database of {{ $labels.instance }} of {{ $labels.ensemble }} uses over 80% of its memory map.
          action: Run topoctl du / to see what is growing. If the growth is expected, raise mapBytes.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodstorenearlyfull

      - alert: TopodFilesRunOut
        expr: process_open_fds{job="topod"} / process_max_fds{job="topod"} > 0.8
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.ensemble }} uses over 80% of its file descriptor limit.'
          action: New connections are refused at the limit. Run topoctl top to find a client that leaks connections, or raise LimitNOFILE.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodfilesrunout

      - alert: TopodCertificateEnds
        expr: topod_tls_certificate_expiry_seconds < 30 * 86400
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: 'A certificate of {{ $labels.instance }} of {{ $labels.ensemble }} expires in {{ $value | humanizeDuration }}.'
          action: Replace the certificate files. The server reloads them without a restart.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodcertificateends

      - alert: TopodRevocationListEnds
        # A healthy CA publishes the next CRL before this point, whether a CRL lasts a day or a month.
        expr: topod_tls_revocation_list_expiry_seconds < topod_tls_revocation_list_lifetime_seconds / 10
        labels: {severity: page}
        annotations:
          summary: 'A revocation list of {{ $labels.instance }} of {{ $labels.ensemble }} expires in {{ $value | humanizeDuration }}.'
          action: Install the CA's next list. Without a valid list, all certificates from that CA are refused.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodrevocationlistends

      - alert: TopodSessionsLost
        expr: sum by (ensemble) (increase(topod_sessions_lost_total[5m])) >= 10
        labels: {severity: ticket}
        annotations:
          summary: Sessions of {{ $labels.ensemble }} are expiring, which releases their locks.
          action: Run topoctl doctor. Look for clients that pause for longer than their session timeout, or cannot reach any member.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodsessionslost

      - alert: TopodLockWait
        # The gauge appears after a wait of one minute.
        expr: max by (ensemble, path) (topod_lock_long_wait_seconds) > 30
        for: 4m
        labels: {severity: ticket}
        annotations:
          summary: A client has waited over five minutes for the lock {{ $labels.path }} in {{ $labels.ensemble }}.
          action: Run topoctl locks to see the holder and its reason.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodlockwait

      # Only the member that has the holder's connection reports 0.
      - alert: TopodLockAbandoned
        expr: min by (ensemble, path) (topod_lock_abandoned) == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: The Vitess lock {{ $labels.path }} in {{ $labels.ensemble }} seems abandoned, and will not expire soon.
          action: Run topoctl locks to see the holder, and the command that breaks the lock.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodlockabandoned

      # Vitess gives up after 45 s, so its waits never reach TopodLockWait.
      - alert: TopodLockTimeouts
        expr: >
          max by (ensemble, path) (topod_lock_longest_hold_seconds) > 600
          and sum by (ensemble, path) (increase(topod_lock_ends_total{end="given_up"}[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: A lock below {{ $labels.path }} in {{ $labels.ensemble }} has been held for over ten minutes, and clients give up waiting.
          action: Run topoctl locks to see the holder and its reason.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodlocktimeouts

      - alert: TopodDiskLow
        expr: >
          min without (directory) (topod_disk_free_bytes / topod_disk_size_bytes < 0.1
            and topod_disk_free_bytes < 20 * 2^30
            or topod_disk_free_bytes / topod_disk_size_bytes < 0.5 and topod_disk_free_bytes < 2 * 2^30)
          unless topod_no_disk_space == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: A disk of {{ $labels.instance }} of {{ $labels.ensemble }} has only {{ $value | humanizePercentage }} free.
          action: Free space or enlarge the disk before writes are refused. topoctl status shows the free space of each member.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topoddisklow

      - alert: TopodInodesLow
        expr: topod_disk_free_inodes < 100 unless ignoring (directory) topod_disk_free_bytes < 2^28
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: A disk of {{ $labels.instance }} of {{ $labels.ensemble }} has only {{ $value }} free inodes.
          action: Delete small files of other programs before writes are refused.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodinodeslow

      - alert: TopodDataDirectoryLost
        expr: topod_data_directory_lost == 1
        labels: {severity: page}
        annotations:
          summary: The data directory of {{ $labels.instance }} of {{ $labels.ensemble }} was deleted, moved or hidden by a mount while the server was running.
          action: Do not restart it yet. Run topoctl doctor, which tells these cases apart.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topoddatadirectorylost

      - alert: TopodBackupOld
        # A backup of any member counts, even if that member is down now.
        expr: >
          time() - max by (ensemble) (max_over_time(topod_last_backup_time_seconds[2d])) > 2 * 86400
          and (max by (ensemble) (topod_last_backup_time_seconds) > 0
            or max by (ensemble) (topod_uptime_seconds) > 2 * 86400)
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.ensemble }} has had no backup for more than two days.'
          action: Check that a nightly backup is scheduled, and read its log.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodbackupold

      - alert: TopodBackupFailed
        expr: topod_last_backup_failed == 1
        labels: {severity: ticket}
        annotations:
          summary: The last scheduled backup of {{ $labels.instance }} of {{ $labels.ensemble }} failed.
          action: Run topoctl doctor to see the error. Correct it, and run the backup again.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodbackupfailed

      - alert: TopodHistoryInterrupted
        expr: topod_history_no_disk_space == 1 or increase(topod_history_failures_total[10m]) > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.ensemble }} has had no space or an error for its history within ten minutes, so a restore to a point in time may fail.'
          action: Check the free space of its disk, and its log for the error.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodhistoryinterrupted

      - alert: TopodRestartWouldFail
        # A server without free file descriptors cannot check its files.
        expr: >
          (topod_restart_would_fail == 1 or max without (port) (topod_tls_files_unusable) == 1)
          unless on (job, instance) process_open_fds / process_max_fds > 0.8
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: The configuration, key or data files of {{ $labels.instance }} of {{ $labels.ensemble }} are unusable, so it would not survive a restart.
          action: Do not restart it. Run topoctl doctor to see which file is affected, and fix that file.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodrestartwouldfail

      - alert: TopodFileDiffers
        expr: topod_file_differs == 1
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: The configuration file of {{ $labels.instance }} of {{ $labels.ensemble }} lists other members than the ensemble has.
          action: Update its server.N entries to match topoctl member list.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodfilediffers

      - alert: TopodDuplicateServer
        expr: sum by (ensemble) (increase(topod_duplicate_server_refusals_total[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: Two processes of {{ $labels.ensemble }} use the same server id.
          action: Run topoctl doctor --since -15m for the address of the second process, and stop it. It is usually a cloned machine.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodduplicateserver

      - alert: TopodClientCertificateExpires
        # A renewal ends the alert once it is installed, because the certificates in use count too. An
        # issued certificate stops counting a week after its expiry, when nobody can be using it.
        expr: >
          min by (ensemble, client) (topod_tls_presented_certificate_expiry_seconds
            or max by (ensemble, client) (topod_tls_client_certificate_expiry_seconds) > -7 * 86400)
          < 30 * 86400
        labels: {severity: ticket}
        annotations:
          summary: The certificate of the client {{ $labels.client }} of {{ $labels.ensemble }} expires in {{ $value | humanizeDuration }}.
          action: Renew it with topoctl client NAME or your issuer, and make the client load it. Revoke a client that is no longer used.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodclientcertificateexpires

      - alert: TopodCaExpires
        expr: min by (ensemble) (topod_tls_ca_expiry_seconds) < 90 * 86400
        labels: {severity: ticket}
        annotations:
          summary: The CA of {{ $labels.ensemble }} expires in {{ $value | humanizeDuration }}.
          action: Replace the CA, and then every client certificate.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodcaexpires

      - alert: TopodHandshakesRefused
        # Probes that connect and then send nothing or disconnect are not counted.
        expr: >
          sum by (ensemble, reason) (increase(topod_tls_handshake_failures_total{reason!~"silent|broken_off"}[10m])) >= 10
        labels: {severity: ticket}
        annotations:
          summary: >-
            TLS handshakes with clients of {{ $labels.ensemble }} are failing ({{ $labels.reason }}).{{ range printf "topk(1, topod_client_failures{ensemble=%q,reason='tls.%s'})" $labels.ensemble $labels.reason | query }} The main client is {{ .Labels.client }}{{ with .Labels.path }}, at {{ . }}{{ end }}.{{ end }}
          action: Run topoctl doctor --since -15m to see the address and certificate of each client.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodhandshakesrefused

      - alert: TopodRequestsDenied
        expr: sum by (ensemble) (increase(topod_denied_requests_total[10m])) >= 10
        labels: {severity: ticket}
        annotations:
          summary: >-
            Requests to {{ $labels.ensemble }} are denied for lack of permission.{{ range printf "topk(1, topod_client_failures{ensemble=%q,reason='noAuth'})" $labels.ensemble | query }} The main client is {{ .Labels.client }}{{ with .Labels.path }}, at {{ . }}{{ end }}.{{ end }}
          action: Run topoctl doctor --since -15m to see the client and the path, and check the ACL with topoctl acl.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodrequestsdenied

      - alert: TopodRequestsTooLarge
        expr: sum by (ensemble) (increase(topod_oversized_requests_total[10m])) > 0
        labels: {severity: ticket}
        annotations:
          summary: >-
            Requests to {{ $labels.ensemble }} exceed jute.maxbuffer.{{ range printf "topk(1, topod_client_failures{ensemble=%q,reason='tooLarge'})" $labels.ensemble | query }} The main client is {{ .Labels.client }}{{ with .Labels.path }}, at {{ . }}{{ end }}.{{ end }}
          action: Run topoctl doctor --since -15m to see the client and the size. Write smaller values, or raise jute.maxbuffer on all members.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodrequeststoolarge

      - alert: TopodClientsRefused
        # The excluded reasons have other alerts. After an outage, many clients are refused once as
        # client_ahead or session_unknown, so those must recur.
        expr: >
          sum by (ensemble, reason) (topod_client_failures{reason!~"tls[.].*|noAuth|tooLarge|clone|large_reply|session_lost|.*disk_space|client_ahead|session_unknown"}) >= 10
            unless on (ensemble) max_over_time(topod_memory_full[10m]) == 1
          or max by (ensemble, reason) (
            sum by (ensemble, reason, client) (topod_client_failures{reason=~"client_ahead|session_unknown",client!="other"}) >= 10
            and changes(sum by (ensemble, reason, client) (topod_client_failures{reason=~"client_ahead|session_unknown"})[10m:20s]) >= 2)
        labels: {severity: ticket}
        annotations:
          summary: >-
            {{ $labels.ensemble }} refuses or delays clients ({{ $labels.reason }}).{{ range printf "topk(1, topod_client_failures{ensemble=%q,reason='%s'})" $labels.ensemble $labels.reason | query }} The main client is {{ .Labels.client }}{{ with .Labels.path }}, at {{ . }}{{ end }}.{{ end }}
          action: Run topoctl doctor, which has the remedy for each reason.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodclientsrefused

      - alert: TopodClientLosesSessions
        # A machine that fails loses all its sessions at once, so the losses must recur.
        expr: >
          sum by (ensemble, client) (topod_client_failures{reason="session_lost",client!="other"}) >= 3
          and changes(sum by (ensemble, client) (topod_client_failures{reason="session_lost"})[10m:20s]) >= 2
        labels: {severity: ticket}
        annotations:
          summary: >-
            The client {{ $labels.client }} of {{ $labels.ensemble }} keeps losing its session.{{ range printf "topk(1, topod_client_failures{ensemble=%q,client=%q,reason='session_lost',path!=''})" $labels.ensemble $labels.client | query }} It had a lock or an ephemeral znode at {{ .Labels.path }}.{{ end }}
          action: Check that client for crashes, long pauses and packet loss, or give it a longer session timeout.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodclientlosessessions

      - alert: TopodLargeReplies
        expr: sum by (ensemble, client, path) (topod_client_failures{reason="large_reply"}) >= 1
        labels: {severity: ticket}
        annotations:
          summary: The client {{ $labels.client }} of {{ $labels.ensemble }} gets replies for {{ $labels.path }} that are near or above jute.maxbuffer.
          action: Above that size, a Java client gets only ConnectionLoss. Run topoctl doctor for the request and the size.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodlargereplies

      - alert: TopodSessionLeak
        # One address has half of all connections and leases, and twice as many as a day earlier. Without
        # that history, the number must still grow minutes after a start. The alert then lasts while it grows.
        expr: >
          sum by (ensemble, address) ({__name__=~"topod_client_connections|topod_client_leases",address!="other"}) >= 200
          and 2 * sum by (ensemble, address) ({__name__=~"topod_client_connections|topod_client_leases"})
            >= on (ensemble) group_left sum by (ensemble) ({__name__=~"topod_client_connections|topod_client_leases"})
          and on (ensemble, address) (
            sum by (ensemble, address) ({__name__=~"topod_client_connections|topod_client_leases"})
              >= 2 * (max_over_time(sum by (ensemble, address) ({__name__=~"topod_client_connections|topod_client_leases"})[1h:5m] offset 1d) > 0)
            or (sum by (ensemble, address) ({__name__=~"topod_client_connections|topod_client_leases"})
                > 1.2 * max_over_time(sum by (ensemble, address) ({__name__=~"topod_client_connections|topod_client_leases"})[10m:15s] offset 2m)
              or sum by (ensemble, address) ({__name__=~"topod_client_connections|topod_client_leases"})
                > max_over_time(sum by (ensemble, address) ({__name__=~"topod_client_connections|topod_client_leases"})[10m:15s] offset 2m)
                and on (ensemble, address) ALERTS{alertname="TopodSessionLeak",alertstate="firing"})
              unless on (ensemble, address) max_over_time(sum by (ensemble, address) ({__name__=~"topod_client_connections|topod_client_leases"})[1h:5m] offset 1d) > 0)
        for: 3m
        labels: {severity: ticket}
        annotations:
          summary: The client {{ $labels.address }} holds {{ $value }} connections and leases in {{ $labels.ensemble }}, far more than before.
          action: Check that client for a session leak. topoctl sessions {{ $labels.address }} lists its sessions and logins.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodsessionleak

      - alert: TopodWriteLoop
        # The rates of this alert and the next are those of the last minute that has ended.
        expr: max by (ensemble, client) (topod_client_written_bytes_per_second) > 1 * 2^20
        for: 150s
        labels: {severity: ticket}
        annotations:
          summary: The client {{ $labels.client }} keeps writing {{ $value | humanize1024 }}B a second to {{ $labels.ensemble }}.
          action: Run topoctl doctor for the path, and look for a write loop in that client.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodwriteloop

      - alert: TopodRetryLoop
        expr: max by (ensemble, client) (topod_client_failed_writes_per_second) > 100
        for: 150s
        labels: {severity: ticket}
        annotations:
          summary: The client {{ $labels.client }} of {{ $labels.ensemble }} keeps sending {{ $value | printf "%.0f" }} writes a second that fail.
          action: Run topoctl doctor for the path, and look for a retry loop without a pause in that client.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodretryloop

      - alert: TopodForeignServer
        expr: count by (ensemble) (count by (ensemble, ensemble_id) (topod_cluster_info{ensemble_id!=""} and on (job, instance) topod_serving == 1)) > 1
        for: 30s
        labels: {severity: page}
        annotations:
          summary: The servers of {{ $labels.ensemble }} belong to different ensembles, so its clients see different trees.
          action: Run topoctl doctor on a member. Either an address leads to the wrong machine, or init was repeated on a reinstalled one.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodforeignserver

      - alert: TopodRevocationMissing
        # `topoctl cells sync` copies a revocation within a minute. An ensemble that is down serves no client.
        expr: >
          max by (deployment_name, ensemble) (topod_client_revocations_checksum and on (job, instance) topod_serving == 1)
          < on (deployment_name) group_left max by (deployment_name) (topod_client_revocations_checksum)
        for: 3m
        labels: {severity: page}
        annotations:
          summary: '{{ $labels.ensemble }} still accepts a client that its deployment has revoked.'
          action: Run topoctl cells sync, and check the timer or the keeper pod that should run it.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodrevocationmissing

      # The alerts of `topoctl proxy` have the label `cell` in place of `ensemble`.
      - alert: TopodProxyDown
        expr: up{job="topod-proxy"} == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The proxy on {{ $labels.instance }} is down or cannot be scraped.
          action: Run topoctl doctor there. If the proxy is down, its clients cannot reach any ensemble.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodproxydown

      - alert: TopodProxyNoMember
        expr: topod_proxy_searching == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The proxy on {{ $labels.instance }} has no usable member of {{ $labels.cell }}.
          action: Its clients of that ensemble wait. Run topoctl doctor there for the reason.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodproxynomember

      - alert: TopodProxyCellNotServed
        expr: topod_proxy_listening == 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: The proxy on {{ $labels.instance }} has no open port for {{ $labels.cell }}.
          action: Run topoctl doctor there. Usually the port is taken, or --root is wrong.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodproxycellnotserved

      - alert: TopodProxySessionsDisconnected
        expr: increase(topod_proxy_sessions_disconnected_total[10m]) > 0
        labels: {severity: ticket}
        annotations:
          summary: The proxy on {{ $labels.instance }} disconnected ZooKeeper clients of {{ $labels.cell }}, which may have given up their locks.
          action: Read the proxy's log for the reason of each disconnect.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodproxysessionsdisconnected

      - alert: TopodProxyStalls
        expr: increase(topod_proxy_stalls_total[5m]) > 5
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: The connections of the proxy on {{ $labels.instance }} to {{ $labels.cell }} keep stalling, so its requests are slow.
          action: If that ensemble is healthy, check the network from the proxy for packet loss.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodproxystalls

      - alert: TopodProxyRefusesClients
        expr: increase(topod_proxy_refused_connections_total[10m]) > 10
        labels: {severity: ticket}
        annotations:
          summary: The proxy on {{ $labels.instance }} refuses clients of {{ $labels.cell }}.
          action: Read the proxy's log for the reason. Usually a user is missing from --allow-user.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodproxyrefusesclients

      - alert: TopodProxyRestartWouldFail
        # The gauge is briefly 0 whenever the proxy tries a refused certificate again.
        expr: avg_over_time(topod_proxy_restart_would_fail[1m]) > 0.5
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: The certificate files of the proxy on {{ $labels.instance }} are unusable, so it would not survive a restart.
          action: Do not restart it. Run topoctl doctor there, and fix the file that it names.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodproxyrestartwouldfail

      - alert: TopodProxyCertificateExpires
        expr: topod_proxy_certificate_expiry_seconds < 30 * 86400
        labels: {severity: ticket}
        annotations:
          summary: The certificate or CA of the proxy on {{ $labels.instance }} expires in {{ $value | humanizeDuration }}.
          action: Issue a new one with topoctl client NAME, and replace the files of the proxy. It needs no restart.
          runbook_url: file:///usr/share/doc/topod/conf/docs/troubleshooting.md#topodproxycertificateexpires
