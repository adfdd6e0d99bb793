# Alerts for a coord cluster whose members are scraped under a job with "coord" in its name. Each has a section in
# "coord manual runbooks" that says what it means and what to do. The annotation runbook has the command that prints this section.
#
# A cluster is the targets that differ only in the label instance. Rules therefore aggregate with "without", never with "by".
# Drop the target labels that differ between members, such as zone; see "coord manual monitoring".
#
# If a member can judge a fact by itself, the alert follows its condition, and so agrees with coord doctor.
groups:
  - name: coord
    rules:
      # The series up of coord's members. Other programs have "coord" in their job too, such as a coordinator. So unless the job is exactly
      # "coord", a target of the cluster must have shown a metric of coord. The last line remembers that, however long the cluster is down.
      - record: coord:up
        expr: >-
          up{job="coord"} or up{job=~".*coord.*"} and ignoring (instance) (
          last_over_time(coord_raft_has_leader[1d])
          or last_over_time(coord:up[1d]))
      - alert: CoordMemberDown
        expr: >-
          coord:up == 0
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} does not answer."
          runbook: coord manual runbooks CoordMemberDown
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordmemberdown
      - alert: CoordMemberRestarts
        expr: >- # a member that its supervisor starts again at once is up at each scrape
          changes(process_start_time_seconds[2h]) >= 5
          and changes(process_start_time_seconds[20m]) > 0
          and last_over_time(coord_raft_has_leader[20m])
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has restarted at least {{ $value }} times within two hours."
          runbook: coord manual runbooks CoordMemberRestarts
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordmemberrestarts
      - alert: CoordClusterDown
        expr: >- # the targets may be gone from service discovery too
          count without (instance) (last_over_time(coord:up[1d]))
          unless max without (instance) (coord:up) == 1
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No member of {{ $labels.job }} answers."
          runbook: coord manual runbooks CoordClusterDown
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordclusterdown
      - alert: CoordQuorumAtRisk
        expr: >-
          sum without (instance) (coord:up unless last_over_time(coord_raft_is_learner[1d]) == 1)
          <= floor(count without (instance) (coord:up unless last_over_time(coord_raft_is_learner[1d]) == 1) / 2) + 1
          and count without (instance) (coord:up unless last_over_time(coord_raft_is_learner[1d]) == 1) >= 3
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has lost as many members as it can bear: one more stops writes."
          runbook: coord manual runbooks CoordQuorumAtRisk
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordquorumatrisk
      - alert: CoordNoLeader
        expr: >-
          max without (instance) (coord_raft_has_leader) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No member of {{ $labels.job }} knows a leader: writes and linearizable reads wait."
          runbook: coord manual runbooks CoordNoLeader
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordnoleader
      - alert: CoordMemberNoLeader
        expr: >-
          coord_raft_has_leader == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} knows no leader; it may be cut off from the others."
          runbook: coord manual runbooks CoordMemberNoLeader
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordmembernoleader
      - alert: CoordNotReady
        expr: >-
          coord_ready == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} runs but serves nobody; its /readyz?verbose says why."
          runbook: coord manual runbooks CoordNotReady
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordnotready
      - alert: CoordCondition
        expr: >- # other alerts report the conditions that are left out
          sum without (severity) (coord_conditions{severity!="note", condition!~"serving|memory|certificate|slow-disk"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has the condition {{ $labels.condition }}; coord doctor shows its cause and repair."
          runbook: coord manual runbooks CoordCondition
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordcondition
      - alert: CoordTwoLeadersSameTerm
        expr: >-
          count without (instance) (coord_raft_is_leader == 1 and (coord_raft_term == ignoring (instance) group_left () max without (instance) (coord_raft_term))) > 1
        labels: {severity: critical}
        annotations:
          summary: "Two members of {{ $labels.job }} lead in one term, which must not be."
          runbook: coord manual runbooks CoordTwoLeadersSameTerm
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordtwoleaderssameterm
      - alert: CoordFrequentLeaderChanges
        expr: >-
          max without (instance) (increase(coord_raft_leader_changes_total[15m])) >= 4
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The leader of {{ $labels.job }} changed {{ $value | printf `%.0f` }} times in a quarter of an hour."
          runbook: coord manual runbooks CoordFrequentLeaderChanges
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordfrequentleaderchanges
      - alert: CoordFollowerLagging
        expr: >-
          coord_raft_peer_match_lag_entries > 1000
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Member {{ $labels.peer }} is {{ $value | humanize }} log entries behind."
          runbook: coord manual runbooks CoordFollowerLagging
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordfollowerlagging
      - alert: CoordPeerLinkDown
        expr: >-
          coord_raft_peer_up == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has no stream to member {{ $labels.peer }}."
          runbook: coord manual runbooks CoordPeerLinkDown
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordpeerlinkdown
      - alert: CoordSlowFsync
        expr: >- # a disk that is slow in bursts has the condition again and again
          max without (condition, severity) (max_over_time(coord_conditions{condition="slow-disk"}[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The disk of {{ $labels.instance }} is slow: syncs of the log take 100 ms or more."
          runbook: coord manual runbooks CoordSlowFsync
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordslowfsync
      - alert: CoordDiskWillFill
        expr: >-
          predict_linear(coord_data_dir_available_bytes[4h], 4 * 3600) < 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "At this rate the data directory of {{ $labels.instance }} is full within four hours."
          runbook: coord manual runbooks CoordDiskWillFill
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coorddiskwillfill
      - alert: CoordReadOnly
        expr: >-
          max without (instance) (coord_read_only) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} refuses writes because its disks or its memory for data are full."
          runbook: coord manual runbooks CoordReadOnly
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordreadonly
      - alert: CoordQuotaNearlyFull
        expr: >-
          max without (instance) (coord_tree_data_bytes / (coord_store_quota_bytes > 0)) >= 0.9
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "The tree of {{ $labels.job }} uses {{ $value | humanizePercentage }} of its quota."
          runbook: coord manual runbooks CoordQuotaNearlyFull
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordquotanearlyfull
      - alert: CoordRetryLimitNear
        expr: >- # without "for", because a steady writer uses up the rest within minutes
          max without (instance) (coord_retry_limit_used_ratio) >= 0.8
        labels: {severity: warning}
        annotations:
          summary: "A client of {{ $labels.job }} uses {{ $value | humanizePercentage }} of the limit {{ $labels.limit }}."
          runbook: coord manual runbooks CoordRetryLimitNear
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordretrylimitnear
      - alert: CoordAccountLimitNear
        expr: >-
          max without (instance) (coord_account_limit_used_ratio) >= 0.8
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "An account of {{ $labels.job }} uses {{ if gt $value 10.0 }}over 1000%{{ else }}{{ $value | humanizePercentage }}{{ end }} of its {{ $labels.limit }} limit."
          runbook: coord manual runbooks CoordAccountLimitNear
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordaccountlimitnear
      - alert: CoordRequestErrors
        expr: >-
          sum without (instance, transport, op, code) (rate(coord_requests_total{code=~"internal|overloaded|no_leader|no_quorum|outcome_unknown|no_space|window_full"}[5m])) / sum without (instance, transport, op, code) (rate(coord_requests_total[5m])) > 0.01
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the requests to {{ $labels.job }} fail for reasons of the service."
          runbook: coord manual runbooks CoordRequestErrors
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordrequesterrors
      - alert: CoordRequestsSlow
        expr: >- # without probes, scrapes, pings, and the requests of operators
          histogram_quantile(0.99, sum without (instance, transport) (rate(coord_request_duration_seconds_bucket{op!~"health|info|cluster|ping|backup|history|upgrade|standby|none"}[5m]))) > 0.25
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One {{ $labels.op }} in a hundred takes longer than {{ $value | humanizeDuration }}."
          runbook: coord manual runbooks CoordRequestsSlow
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordrequestsslow
      # Leases don't count here, because many programs let them expire on purpose. The next three alerts cover them.
      - alert: CoordSessionExpiryBurst
        expr: >-
          sum without (instance, kind) (increase(coord_sessions_expired_total{kind="session"}[5m]))
          > 0.2 * max without (instance, kind) (max_over_time(coord_sessions{kind="session"}[5m]))
          and max without (instance, kind) (max_over_time(coord_sessions{kind="session"}[5m])) > 10
        labels: {severity: critical}
        annotations:
          summary: "More than a fifth of the sessions of {{ $labels.job }} expired within five minutes: locks and leaders move."
          runbook: coord manual runbooks CoordSessionExpiryBurst
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordsessionexpiryburst
      # Scripts leave leases to expire in bursts, after which the number is back at its usual level, or at
      # a steady rate. So the number must fall below that level, and more must expire than just before.
      # The level is no minimum, because a deployment can lower the number for a moment.
      - alert: CoordLeaseExpiryBurst
        expr: >- # only a warning, because a batch of long leases that expire on purpose looks the same
          max without (instance, kind) (coord_sessions{kind="lease"})
          < 0.8 * max without (instance, kind) (quantile_over_time(0.25, coord_sessions{kind="lease"}[30m] offset 5m))
          and sum without (instance, kind) (increase(coord_sessions_expired_total{kind="lease"}[5m]))
          > 10 + 1.2 * sum without (instance, kind) (increase(coord_sessions_expired_total{kind="lease"}[5m] offset 5m))
        labels: {severity: warning}
        annotations:
          summary: "Many leases of {{ $labels.job }} expired within five minutes, and more than a fifth are missing."
          runbook: coord manual runbooks CoordLeaseExpiryBurst
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordleaseexpiryburst
      - alert: CoordInstanceExpiryBurst
        expr: >-
          sum without (instance) (increase(coord_session_expired_instances_total[5m])) > 10
          unless sum without (instance) (increase(coord_session_expired_instances_total[5m]))
          <= 0.2 * max without (instance) (max_over_time(sum without (state) (coord_service_instances)[6m:1m]))
        labels: {severity: critical}
        annotations:
          summary: "More than a fifth of the service instances of {{ $labels.job }} expired within five minutes."
          runbook: coord manual runbooks CoordInstanceExpiryBurst
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordinstanceexpiryburst
      - alert: CoordServiceExpired
        expr: >- # only a warning, because the service may be one short script
          sum without (instance) (increase(coord_session_expired_services_total[15m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "The last instance of a service in {{ $labels.job }} has expired."
          runbook: coord manual runbooks CoordServiceExpired
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordserviceexpired
      - alert: CoordHeartbeatSlackLow
        expr: >-
          histogram_quantile(0.01, sum without (instance) (rate(coord_session_heartbeat_slack_seconds_bucket[5m]))) < 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "One heartbeat in a hundred arrives less than a second before its session would expire."
          runbook: coord manual runbooks CoordHeartbeatSlackLow
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordheartbeatslacklow
      # The next three alerts leave out members that aren't ready: in an old state, waits never end.
      - alert: CoordLockWaitLong
        expr: >- # over HTTP, a waiter asks anew after 10 minutes, and its time begins again at 0
          max without (instance) (max_over_time(coord_lock_oldest_waiter_seconds[11m]) unless coord_ready == 0) > 530
          and max without (instance) (max_over_time(coord_lock_oldest_waiter_seconds[2m]) unless coord_ready == 0) > 45
        for: 9m
        labels: {severity: warning}
        annotations:
          summary: "Somebody has waited at least {{ $value | humanizeDuration }} for a lock."
          runbook: coord manual runbooks CoordLockWaitLong
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordlockwaitlong
      - alert: CoordQueueBacklog
        expr: >-
          max without (instance) (coord_queue_oldest_item_seconds unless coord_ready == 0) > 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "An item that was pushed {{ $value | humanizeDuration }} ago waits for a consumer."
          runbook: coord manual runbooks CoordQueueBacklog
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordqueuebacklog
      - alert: CoordQueueItemsFailed
        expr: >-
          max without (instance, state) (coord_queue_items{state="failed"} unless ignoring (state) coord_ready == 0) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The queues of {{ $labels.job }} have failed items: {{ $value }}."
          runbook: coord manual runbooks CoordQueueItemsFailed
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordqueueitemsfailed
      # Only members that are up to date have the gauges of the next three alerts. With "min", all of them must agree, so that one
      # wrong clock raises no alert. If healthy work takes longer than a threshold, raise it.
      - alert: CoordQueueItemTakenLong
        expr: >-
          min without (instance) (coord_queue_oldest_taken_seconds) > 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A consumer has had an item of {{ $labels.job }} for {{ $value | humanizeDuration }}; it may hang."
          runbook: coord manual runbooks CoordQueueItemTakenLong
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordqueueitemtakenlong
      - alert: CoordJobOverdue
        expr: >- # the threshold spares frequent jobs, which may often outlast a short period
          min without (instance) (coord_once_oldest_overdue_seconds) > 900
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "A run in {{ $labels.job }} began {{ $value | humanizeDuration }} ago and is overdue: later starts fail."
          runbook: coord manual runbooks CoordJobOverdue
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordjoboverdue
      - alert: CoordJobFailed
        expr: >-
          min without (instance) (coord_once_problems{problem!="overdue"}) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Jobs of {{ $labels.job }} whose last run counts as {{ $labels.problem }}: {{ $value }}."
          runbook: coord manual runbooks CoordJobFailed
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordjobfailed
      - alert: CoordLocksLost
        expr: >-
          sum without (instance, reason) (increase(coord_lock_lost_total[10m])) > 5
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | printf `%.0f` }} locks of {{ $labels.job }} were lost within ten minutes without having been given back."
          runbook: coord manual runbooks CoordLocksLost
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordlockslost
      - alert: CoordStaleHolderFenced
        expr: >-
          sum without (instance) (increase(coord_fencing_rejections_total[10m])) > 0
        labels: {severity: warning}
        annotations:
          summary: "A holder whose lock had moved on tried to write, and was refused."
          runbook: coord manual runbooks CoordStaleHolderFenced
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordstaleholderfenced
      - alert: CoordWatchersTooSlow
        expr: >-
          sum without (instance) (rate(coord_watch_slow_consumers_total[5m])) > 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Watchers of {{ $labels.job }} are cut off because they don't read."
          runbook: coord manual runbooks CoordWatchersTooSlow
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordwatcherstooslow
      - alert: CoordWatchHistoryTooShort
        expr: >-
          sum without (instance, result) (rate(coord_watch_resumes_total{result="history_gone"}[15m])) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Watches resume from before the oldest event that {{ $labels.job }} keeps."
          runbook: coord manual runbooks CoordWatchHistoryTooShort
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordwatchhistorytooshort
      - alert: CoordStateDiffers
        expr: >-
          max without (instance) (coord_state_differs) == 1
        labels: {severity: critical}
        annotations:
          summary: "A member of {{ $labels.job }} holds a state that differs from the majority's."
          runbook: coord manual runbooks CoordStateDiffers
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordstatediffers
      - alert: CoordInvariantViolated
        expr: >-
          sum without (instance) (increase(coord_invariant_violations_total[1h])) > 0
        labels: {severity: critical}
        annotations:
          summary: "The self-check {{ $labels.check }} of {{ $labels.job }} has failed."
          runbook: coord manual runbooks CoordInvariantViolated
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordinvariantviolated
      - alert: CoordCertificateExpiring
        expr: >-
          max without (condition, severity) (coord_conditions{condition="certificate"}) > 0
        labels: {severity: warning}
        annotations:
          summary: "The TLS certificate of {{ $labels.instance }} or its CA expires soon, or has expired."
          runbook: coord manual runbooks CoordCertificateExpiring
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordcertificateexpiring
      - alert: CoordMemoryNearlyFull
        expr: >-
          max without (instance, condition, severity) (coord_conditions{condition="memory"}) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The data of {{ $labels.job }} takes more than 80% of max-data."
          runbook: coord manual runbooks CoordMemoryNearlyFull
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordmemorynearlyfull
      - alert: CoordBackupMissing
        expr: >-
          max without (instance) (coord_backup_last_success_timestamp_seconds) == 0
          or time() - max without (instance) (coord_backup_last_success_timestamp_seconds) > 26 * 3600
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} has no backup from the last 26 hours."
          runbook: coord manual runbooks CoordBackupMissing
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordbackupmissing
      # A fault that ends before the "for" of its alert starts that time anew, and so would never fire. ALERTS_FOR_STATE has the time at
      # which an alert became pending. This alert has no severity of its own: it keeps that of the other one, whose name is in the label alert.
      #
      # Left out are a forecast, healthy work that ends a little late, and what a rolling restart causes once for each member.
      # CoordMemberDown and CoordPeerLinkDown cover the last.
      - alert: CoordFaultRecurs
        expr: >-
          label_replace(
          changes(ALERTS_FOR_STATE{alertname=~"Coord[A-Z].*", alertname!~"Coord(FaultRecurs|DiskWillFill|QuorumAtRisk|QueueItemTakenLong|JobOverdue)", condition!="peer-link"}[2h]) + 1 >= 6
          and last_over_time(ALERTS_FOR_STATE{alertname=~"Coord[A-Z].*"}[20m])
          unless ignoring (alertstate) last_over_time(ALERTS{alertname=~"Coord[A-Z].*", alertstate="firing"}[20m]),
          "alert", "$1", "alertname", "(.*)")
        annotations:
          summary: "The fault of {{ $labels.alert }} in {{ $labels.job }} has begun at least {{ $value }} times within two hours."
          runbook: coord manual runbooks CoordFaultRecurs
          runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordfaultrecurs
