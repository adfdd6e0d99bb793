# promtool test rules alerts_test.yml
rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: one of three members is down
    interval: 1m
    input_series:
      - {series: 'up{job="coord", instance="n1"}', values: "1x20"}
      - {series: 'up{job="coord", instance="n2"}', values: "1x20"}
      - {series: 'up{job="coord", instance="n3"}', values: "1 1 0x18"}
    alert_rule_test:
      - {eval_time: 3m, alertname: CoordMemberDown, exp_alerts: []}
      - eval_time: 10m
        alertname: CoordMemberDown
        exp_alerts:
          - exp_labels: {severity: warning, job: coord, instance: n3}
            exp_annotations:
              summary: "n3 does not answer."
              runbook: coord manual runbooks CoordMemberDown
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordmemberdown
      - eval_time: 10m
        alertname: CoordQuorumAtRisk
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "coord has lost as many members as it can bear: one more stops writes."
              runbook: coord manual runbooks CoordQuorumAtRisk
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordquorumatrisk
  - name: all of three members are up, or there is only one
    interval: 1m
    input_series:
      - {series: 'up{job="coord", instance="n1"}', values: "1x20"}
      - {series: 'up{job="coord", instance="n2"}', values: "1x20"}
      - {series: 'up{job="coord", instance="n3"}', values: "1x20"}
      - {series: 'up{job="coord-dev", instance="n1"}', values: "1x20"}
    alert_rule_test:
      - {eval_time: 10m, alertname: CoordQuorumAtRisk, exp_alerts: []}
  - name: nobody leads
    interval: 1m
    input_series:
      - {series: 'coord_raft_has_leader{job="coord", instance="n1"}', values: "1 0x20"}
      - {series: 'coord_raft_has_leader{job="coord", instance="n2"}', values: "1 0x20"}
      - {series: 'coord_raft_has_leader{job="other", instance="n1"}', values: "1 0x20"}
      - {series: 'coord_raft_has_leader{job="other", instance="n2"}', values: "1x20"}
    alert_rule_test:
      - eval_time: 4m
        alertname: CoordNoLeader
        exp_alerts:
          - exp_labels: {severity: critical, job: coord}
            exp_annotations:
              summary: "No member of coord knows a leader: writes and linearizable reads wait."
              runbook: coord manual runbooks CoordNoLeader
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordnoleader
  - name: an election is not two leaders, two in one term are
    interval: 1m
    input_series:
      - {series: 'coord_raft_is_leader{job="coord", instance="n1"}', values: "1x20"}
      - {series: 'coord_raft_is_leader{job="coord", instance="n2"}', values: "0 1x20"}
      - {series: 'coord_raft_term{job="coord", instance="n1"}', values: "7x4 8x20"}
      - {series: 'coord_raft_term{job="coord", instance="n2"}', values: "7 8x20"}
    alert_rule_test:
      - {eval_time: 2m, alertname: CoordTwoLeadersSameTerm, exp_alerts: []}
      - eval_time: 10m
        alertname: CoordTwoLeadersSameTerm
        exp_alerts:
          - exp_labels: {severity: critical, job: coord}
            exp_annotations:
              summary: "Two members of coord lead in one term, which must not be."
              runbook: coord manual runbooks CoordTwoLeadersSameTerm
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordtwoleaderssameterm
  - name: half of the sessions expire
    interval: 1m
    input_series:
      - {series: 'coord_sessions{job="coord", instance="n1", kind="session"}', values: "100x10 50x10"}
      - {series: 'coord_sessions{job="coord", instance="n2", kind="session"}', values: "100x10 50x10"}
      - {series: 'coord_sessions_expired_total{job="coord", instance="n1", kind="session"}', values: "0x10 50x10"}
      - {series: 'coord_sessions_expired_total{job="coord", instance="n2", kind="session"}', values: "0x10 50x10"}
    alert_rule_test:
      - {eval_time: 9m, alertname: CoordSessionExpiryBurst, exp_alerts: []}
      - eval_time: 13m
        alertname: CoordSessionExpiryBurst
        exp_alerts:
          - exp_labels: {severity: critical, job: coord}
            exp_annotations:
              summary: "More than a fifth of the sessions of coord expired within five minutes: locks and leaders move."
              runbook: coord manual runbooks CoordSessionExpiryBurst
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordsessionexpiryburst
  - name: a stale holder was fenced off
    interval: 1m
    input_series:
      - {series: 'coord_fencing_rejections_total{job="coord", instance="n1"}', values: "0x5 3x10"}
    alert_rule_test:
      - {eval_time: 4m, alertname: CoordStaleHolderFenced, exp_alerts: []}
      - eval_time: 8m
        alertname: CoordStaleHolderFenced
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "A holder whose lock had moved on tried to write, and was refused."
              runbook: coord manual runbooks CoordStaleHolderFenced
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordstaleholderfenced
  - name: the disk fills
    interval: 10m
    input_series:
      - {series: 'coord_data_dir_available_bytes{job="coord", instance="n1"}', values: "100000000000-2000000000x60"}
      - {series: 'coord_data_dir_available_bytes{job="coord", instance="n2"}', values: "100000000000x60"}
    alert_rule_test:
      - eval_time: 360m
        alertname: CoordDiskWillFill
        exp_alerts:
          - exp_labels: {severity: warning, job: coord, instance: n1}
            exp_annotations:
              summary: "At this rate the data directory of n1 is full within four hours."
              runbook: coord manual runbooks CoordDiskWillFill
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coorddiskwillfill
  - name: all sessions expire at once, so that none is left to compare with
    interval: 1m
    input_series:
      - {series: 'coord_sessions{job="coord", instance="n1", kind="session"}', values: "100x10 0x10"}
      - {series: 'coord_sessions_expired_total{job="coord", instance="n1", kind="session"}', values: "0x10 100x10"}
      - {series: 'coord_sessions_expired_total{job="coord", instance="n2", kind="session"}', values: "0x20"}
    alert_rule_test:
      - {eval_time: 9m, alertname: CoordSessionExpiryBurst, exp_alerts: []}
      - eval_time: 13m
        alertname: CoordSessionExpiryBurst
        exp_alerts:
          - exp_labels: {severity: critical, job: coord}
            exp_annotations:
              summary: "More than a fifth of the sessions of coord expired within five minutes: locks and leaders move."
              runbook: coord manual runbooks CoordSessionExpiryBurst
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordsessionexpiryburst
  - name: the leases of 100 workers expire after a deployment, beside those of scripts
    interval: 1m
    input_series:
      - {series: 'coord_sessions{job="coord", instance="n1", kind="lease"}', values: "220x19 120 220x19 120x20"}
      - {series: 'coord_sessions_expired_total{job="coord", instance="n1", kind="lease"}', values: "0+60x40 2560+60x20"}
    alert_rule_test:
      - eval_time: 43m
        alertname: CoordLeaseExpiryBurst
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "Many leases of coord expired within five minutes, and more than a fifth are missing."
              runbook: coord manual runbooks CoordLeaseExpiryBurst
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordleaseexpiryburst
  - name: a long batch of scripts ends, and its last leases expire
    interval: 1m
    input_series:
      - {series: 'coord_sessions{job="coord", instance="n1", kind="lease"}', values: "120x60 60 0x20"}
      - {series: 'coord_sessions_expired_total{job="coord", instance="n1", kind="lease"}', values: "0+60x55 3366+66x6 3762x19"}
    promql_expr_test:
      - {expr: "count_over_time(ALERTS[80m])", eval_time: 80m, exp_samples: []}
  - name: all 40 instances of a service expire with their leases
    interval: 1m
    input_series:
      - {series: 'coord_service_instances{job="coord", instance="n1", state="passing"}', values: "40x10 0x20"}
      - {series: 'coord_session_expired_instances_total{job="coord", instance="n1"}', values: "0x10 40x20"}
      - {series: 'coord_session_expired_services_total{job="coord", instance="n1"}', values: "0x10 1x20"}
    alert_rule_test:
      - eval_time: 13m
        alertname: CoordInstanceExpiryBurst
        exp_alerts:
          - exp_labels: {severity: critical, job: coord}
            exp_annotations:
              summary: "More than a fifth of the service instances of coord expired within five minutes."
              runbook: coord manual runbooks CoordInstanceExpiryBurst
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordinstanceexpiryburst
      - eval_time: 13m
        alertname: CoordServiceExpired
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "The last instance of a service in coord has expired."
              runbook: coord manual runbooks CoordServiceExpired
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordserviceexpired
    promql_expr_test:
      - {expr: ALERTS, eval_time: 9m, exp_samples: []}
      - {expr: ALERTS, eval_time: 30m, exp_samples: []}
  - name: all three instances of a small service expire
    interval: 1m
    input_series:
      - {series: 'coord_service_instances{job="coord", instance="n1", state="passing"}', values: "3x10 0x20"}
      - {series: 'coord_session_expired_instances_total{job="coord", instance="n1"}', values: "0x10 3x20"}
      - {series: 'coord_session_expired_services_total{job="coord", instance="n1"}', values: "0x10 1x20"}
    promql_expr_test:
      - expr: count by (alertname, severity) (count_over_time(ALERTS[30m]))
        eval_time: 30m
        exp_samples: [{labels: '{alertname="CoordServiceExpired", severity="warning"}', value: 1}]
  - name: 30 of 1,000 instances expire, and each service has others
    interval: 1m
    input_series:
      - {series: 'coord_service_instances{job="coord", instance="n1", state="passing"}', values: "1000x10 970x20"}
      - {series: 'coord_session_expired_instances_total{job="coord", instance="n1"}', values: "0x10 30x20"}
      - {series: 'coord_session_expired_services_total{job="coord", instance="n1"}', values: "0x30"}
    promql_expr_test:
      - expr: count by (alertname, severity) (count_over_time(ALERTS[30m]))
        eval_time: 30m
        exp_samples: []
  - name: short scripts steadily leave the leases of their idempotency keys to expire
    interval: 1m
    input_series:
      - {series: 'coord_sessions{job="coord", instance="n1", kind="session"}', values: "20x130"}
      - {series: 'coord_sessions{job="coord", instance="n1", kind="lease"}', values: "160x130"}
      - {series: 'coord_sessions_expired_total{job="coord", instance="n1", kind="session"}', values: "0x130"}
      - {series: 'coord_sessions_expired_total{job="coord", instance="n1", kind="lease"}', values: "0+60x130"}
      - {series: 'coord_service_instances{job="coord", instance="n1", state="passing"}', values: "40x130"}
      - {series: 'coord_session_expired_instances_total{job="coord", instance="n1"}', values: "0x130"}
      - {series: 'coord_session_expired_services_total{job="coord", instance="n1"}', values: "0x130"}
    promql_expr_test:
      - expr: count by (alertname, severity) (count_over_time(ALERTS[130m]))
        eval_time: 130m
        exp_samples: []
  - name: every hour, scripts leave 200 locks with a TTL to expire
    interval: 1m
    input_series:
      - {series: 'coord_sessions{job="coord", instance="n1", kind="session"}', values: "20x130"}
      - {series: 'coord_sessions{job="coord", instance="n1", kind="lease"}', values: "40x10 240 40x58 240 40x58"}
      - {series: 'coord_sessions_expired_total{job="coord", instance="n1", kind="session"}', values: "0x130"}
      - {series: 'coord_sessions_expired_total{job="coord", instance="n1", kind="lease"}', values: "0x11 200x59 400x58"}
      - {series: 'coord_service_instances{job="coord", instance="n1", state="passing"}', values: "40x130"}
      - {series: 'coord_session_expired_instances_total{job="coord", instance="n1"}', values: "0x130"}
      - {series: 'coord_session_expired_services_total{job="coord", instance="n1"}', values: "0x130"}
      - {series: 'coord_lock_lost_total{job="coord", instance="n1", reason="session_expired"}', values: "0x11 200x59 400x58"}
    promql_expr_test:
      - expr: count by (alertname, severity) (count_over_time(ALERTS[130m]))
        eval_time: 130m
        exp_samples: [{labels: '{alertname="CoordLocksLost", severity="warning"}', value: 1}]
  - name: heartbeats come late
    interval: 1m
    input_series:
      - {series: 'coord_session_heartbeat_slack_seconds_bucket{job="coord", instance="n1", le="0.5"}', values: "0+4x30"}
      - {series: 'coord_session_heartbeat_slack_seconds_bucket{job="coord", instance="n1", le="1"}', values: "0+4x30"}
      - {series: 'coord_session_heartbeat_slack_seconds_bucket{job="coord", instance="n1", le="5"}', values: "0+100x30"}
      - {series: 'coord_session_heartbeat_slack_seconds_bucket{job="coord", instance="n1", le="+Inf"}', values: "0+100x30"}
      - {series: 'coord_session_heartbeat_slack_seconds_bucket{job="well", instance="n1", le="1"}', values: "0x30"}
      - {series: 'coord_session_heartbeat_slack_seconds_bucket{job="well", instance="n1", le="5"}', values: "0+100x30"}
      - {series: 'coord_session_heartbeat_slack_seconds_bucket{job="well", instance="n1", le="+Inf"}', values: "0+100x30"}
    alert_rule_test:
      - {eval_time: 3m, alertname: CoordHeartbeatSlackLow, exp_alerts: []}
      - eval_time: 15m
        alertname: CoordHeartbeatSlackLow
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "One heartbeat in a hundred arrives less than a second before its session would expire."
              runbook: coord manual runbooks CoordHeartbeatSlackLow
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordheartbeatslacklow
  - name: a client waits for a lock for twenty minutes
    interval: 1m
    input_series:
      - {series: 'coord_lock_oldest_waiter_seconds{job="coord", instance="n1"}', values: "0+60x30"}
      - {series: 'coord_lock_oldest_waiter_seconds{job="coord", instance="n2"}', values: "0+60x30"}
    alert_rule_test:
      - {eval_time: 10m, alertname: CoordLockWaitLong, exp_alerts: []}
      - eval_time: 20m
        alertname: CoordLockWaitLong
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "Somebody has waited at least 20m 0s for a lock."
              runbook: coord manual runbooks CoordLockWaitLong
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordlockwaitlong
  - name: a client asks anew for a lock every ten minutes, and gets it after 35
    interval: 1m
    input_series:
      - {series: 'coord_lock_oldest_waiter_seconds{job="coord", instance="n1"}', values: "1+60x9 1+60x9 1+60x9 1+60x4 0x10"}
    alert_rule_test:
      - {eval_time: 17m, alertname: CoordLockWaitLong, exp_alerts: []}
      - eval_time: 18m
        alertname: CoordLockWaitLong
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "Somebody has waited at least 9m 1s for a lock."
              runbook: coord manual runbooks CoordLockWaitLong
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordlockwaitlong
      - eval_time: 30m
        alertname: CoordLockWaitLong
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "Somebody has waited at least 9m 1s for a lock."
              runbook: coord manual runbooks CoordLockWaitLong
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordlockwaitlong
      - {eval_time: 37m, alertname: CoordLockWaitLong, exp_alerts: []}
  - name: the alert for a long wait has no gaps, also if a scrape sees no waiter
    interval: 15s
    input_series:
      - {series: 'coord_lock_oldest_waiter_seconds{job="stays", instance="n1"}', values: "0+15x160"}
      - {series: 'coord_lock_oldest_waiter_seconds{job="asks anew", instance="n1"}', values: "0+15x39 0+15x39 0+15x39 0+15x40"}
    promql_expr_test:
      - expr: sum(sum_over_time(ALERTS{alertname="CoordLockWaitLong", alertstate="firing"}[19m30s:1m]))
        eval_time: 40m
        exp_samples: [{value: 40}]
  - name: long waits end in time, and other locks have short waits
    interval: 15s
    input_series:
      - {series: 'coord_lock_oldest_waiter_seconds{job="9m", instance="n1"}', values: "0+15x36 0.05x120"}
      - {series: 'coord_lock_oldest_waiter_seconds{job="15m", instance="n1"}', values: "0+15x60 30x120"}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertname="CoordLockWaitLong", alertstate="firing"}[35m])', eval_time: 35m, exp_samples: []}
  - name: waits for locks end in time
    interval: 1m
    input_series:
      - {series: 'coord_lock_oldest_waiter_seconds{job="busy", instance="n1"}', values: "20x30"}
      - {series: 'coord_lock_oldest_waiter_seconds{job="slow", instance="n1"}', values: "1+60x7 1+60x7 1+60x7 1+60x7"}
      - {series: 'coord_lock_oldest_waiter_seconds{job="once", instance="n1"}', values: "1+60x12 0x20"}
    alert_rule_test:
      - {eval_time: 12m, alertname: CoordLockWaitLong, exp_alerts: []}
      - {eval_time: 16m, alertname: CoordLockWaitLong, exp_alerts: []}
      - {eval_time: 30m, alertname: CoordLockWaitLong, exp_alerts: []}
  - name: locks are lost, on several members and for several reasons
    interval: 1m
    input_series:
      - {series: 'coord_lock_lost_total{job="coord", instance="n1", reason="session_expired"}', values: "0x5 4x20"}
      - {series: 'coord_lock_lost_total{job="coord", instance="n2", reason="broken_by_admin"}', values: "0x5 4x20"}
      - {series: 'coord_lock_lost_total{job="few", instance="n1", reason="session_expired"}', values: "0x5 4x20"}
    alert_rule_test:
      - {eval_time: 5m, alertname: CoordLocksLost, exp_alerts: []}
      - eval_time: 10m
        alertname: CoordLocksLost
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "8 locks of coord were lost within ten minutes without having been given back."
              runbook: coord manual runbooks CoordLocksLost
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordlockslost
  - name: a self-check fails
    interval: 1m
    input_series:
      - {series: 'coord_invariant_violations_total{job="coord", instance="n1", check="state_digest"}', values: "0x5 1x100"}
    alert_rule_test:
      - {eval_time: 5m, alertname: CoordInvariantViolated, exp_alerts: []}
      - eval_time: 10m
        alertname: CoordInvariantViolated
        exp_alerts:
          - exp_labels: {severity: critical, job: coord, check: state_digest}
            exp_annotations:
              summary: "The self-check state_digest of coord has failed."
              runbook: coord manual runbooks CoordInvariantViolated
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordinvariantviolated
  - name: the quota is nearly used up, and where there is none
    interval: 1m
    input_series:
      - {series: 'coord_tree_data_bytes{job="coord", instance="n1"}', values: "95x30"}
      - {series: 'coord_store_quota_bytes{job="coord", instance="n1"}', values: "100x30"}
      - {series: 'coord_tree_data_bytes{job="open", instance="n1"}', values: "95x30"}
      - {series: 'coord_store_quota_bytes{job="open", instance="n1"}', values: "0x30"}
    alert_rule_test:
      - eval_time: 15m
        alertname: CoordQuotaNearlyFull
        exp_alerts:
          - exp_labels: {severity: critical, job: coord}
            exp_annotations:
              summary: "The tree of coord uses 95% of its quota."
              runbook: coord manual runbooks CoordQuotaNearlyFull
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordquotanearlyfull
  - name: a member is cut off from the leader, and lags
    interval: 1m
    input_series:
      - {series: 'coord_raft_has_leader{job="coord", instance="n1"}', values: "1x20"}
      - {series: 'coord_raft_has_leader{job="coord", instance="n2"}', values: "1 0x20"}
      - {series: 'coord_raft_peer_up{job="coord", instance="n1", peer="n2"}', values: "1 0x20"}
      - {series: 'coord_raft_peer_match_lag_entries{job="coord", instance="n1", peer="n2"}', values: "0+5000x20"}
    alert_rule_test:
      - {eval_time: 2m, alertname: CoordMemberNoLeader, exp_alerts: []}
      - eval_time: 10m
        alertname: CoordMemberNoLeader
        exp_alerts:
          - exp_labels: {severity: warning, job: coord, instance: n2}
            exp_annotations:
              summary: "n2 knows no leader; it may be cut off from the others."
              runbook: coord manual runbooks CoordMemberNoLeader
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordmembernoleader
      - eval_time: 10m
        alertname: CoordPeerLinkDown
        exp_alerts:
          - exp_labels: {severity: warning, job: coord, instance: n1, peer: n2}
            exp_annotations:
              summary: "n1 has no stream to member n2."
              runbook: coord manual runbooks CoordPeerLinkDown
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordpeerlinkdown
      - eval_time: 10m
        alertname: CoordFollowerLagging
        exp_alerts:
          - exp_labels: {severity: warning, job: coord, instance: n1, peer: n2}
            exp_annotations:
              summary: "Member n2 is 50k log entries behind."
              runbook: coord manual runbooks CoordFollowerLagging
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordfollowerlagging
  - name: watchers are cut off, and resume from too long ago
    interval: 1m
    input_series:
      - {series: 'coord_watch_slow_consumers_total{job="coord", instance="n1"}', values: "0+12x40"}
      - {series: 'coord_watch_resumes_total{job="coord", instance="n1", result="history_gone"}', values: "0+1x40"}
      - {series: 'coord_watch_resumes_total{job="coord", instance="n1", result="replayed"}', values: "0+9x40"}
    alert_rule_test:
      - {eval_time: 2m, alertname: CoordWatchersTooSlow, exp_alerts: []}
      - eval_time: 10m
        alertname: CoordWatchersTooSlow
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "Watchers of coord are cut off because they don't read."
              runbook: coord manual runbooks CoordWatchersTooSlow
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordwatcherstooslow
      - eval_time: 35m
        alertname: CoordWatchHistoryTooShort
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "Watches resume from before the oldest event that coord keeps."
              runbook: coord manual runbooks CoordWatchHistoryTooShort
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordwatchhistorytooshort
  - name: a member runs and does not serve, its state differs, and the disks are full
    interval: 1m
    input_series:
      - {series: 'coord_ready{job="coord", instance="n1"}', values: "1 0x20"}
      - {series: 'coord_state_differs{job="coord", instance="n1"}', values: "0x5 1x20"}
      - {series: 'coord_read_only{job="coord", instance="n2"}', values: "0x5 1x20"}
    alert_rule_test:
      - {eval_time: 4m, alertname: CoordNotReady, exp_alerts: []}
      - {eval_time: 4m, alertname: CoordStateDiffers, exp_alerts: []}
      - {eval_time: 4m, alertname: CoordReadOnly, exp_alerts: []}
      - eval_time: 10m
        alertname: CoordNotReady
        exp_alerts:
          - exp_labels: {severity: warning, job: coord, instance: n1}
            exp_annotations:
              summary: "n1 runs but serves nobody; its /readyz?verbose says why."
              runbook: coord manual runbooks CoordNotReady
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordnotready
      - eval_time: 10m
        alertname: CoordStateDiffers
        exp_alerts:
          - exp_labels: {severity: critical, job: coord}
            exp_annotations:
              summary: "A member of coord holds a state that differs from the majority's."
              runbook: coord manual runbooks CoordStateDiffers
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordstatediffers
      - eval_time: 10m
        alertname: CoordReadOnly
        exp_alerts:
          - exp_labels: {severity: critical, job: coord}
            exp_annotations:
              summary: "coord refuses writes because its disks or its memory for data are full."
              runbook: coord manual runbooks CoordReadOnly
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordreadonly
  - name: the leader changes all the time
    interval: 1m
    input_series:
      - {series: 'coord_raft_leader_changes_total{job="coord", instance="n1"}', values: "0+1x40"}
      - {series: 'coord_raft_leader_changes_total{job="calm", instance="n1"}', values: "1x40"}
    alert_rule_test:
      - eval_time: 30m
        alertname: CoordFrequentLeaderChanges
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "The leader of coord changed 15 times in a quarter of an hour."
              runbook: coord manual runbooks CoordFrequentLeaderChanges
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordfrequentleaderchanges
  - name: a disk is slow, and with it requests, of which some fail
    interval: 1m
    input_series:
      - {series: 'coord_conditions{job="coord", instance="n1", condition="slow-disk", severity="warning"}', values: "1x5 stale 1x5 stale 1x30"}
      - {series: 'coord_request_duration_seconds_bucket{job="coord", instance="n1", op="info", le="0.5"}', values: "0+0x40"}
      - {series: 'coord_request_duration_seconds_bucket{job="coord", instance="n1", op="info", le="+Inf"}', values: "0+4x40"}
      - {series: 'coord_request_duration_seconds_bucket{job="coord", instance="n1", op="put", le="0.5"}', values: "0+0x40"}
      - {series: 'coord_request_duration_seconds_bucket{job="coord", instance="n1", op="put", le="2.5"}', values: "0+60x40"}
      - {series: 'coord_request_duration_seconds_bucket{job="coord", instance="n1", op="put", le="+Inf"}', values: "0+60x40"}
      - {series: 'coord_requests_total{job="coord", instance="n1", op="put", transport="http", code="ok"}', values: "0+90x40"}
      - {series: 'coord_requests_total{job="coord", instance="n1", op="put", transport="ws", code="no_quorum"}', values: "0+10x40"}
      - {series: 'coord_requests_total{job="well", instance="n1", op="put", transport="http", code="bad_version"}', values: "0+90x40"}
    alert_rule_test:
      - {eval_time: 8m, alertname: CoordSlowFsync, exp_alerts: []}
      - eval_time: 30m
        alertname: CoordSlowFsync
        exp_alerts:
          - exp_labels: {severity: warning, job: coord, instance: n1}
            exp_annotations:
              summary: "The disk of n1 is slow: syncs of the log take 100 ms or more."
              runbook: coord manual runbooks CoordSlowFsync
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordslowfsync
      - eval_time: 30m
        alertname: CoordRequestsSlow
        exp_alerts:
          - exp_labels: {severity: warning, job: coord, op: put}
            exp_annotations:
              summary: "One put in a hundred takes longer than 2.48s."
              runbook: coord manual runbooks CoordRequestsSlow
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordrequestsslow
      - eval_time: 30m
        alertname: CoordRequestErrors
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "10% of the requests to coord fail for reasons of the service."
              runbook: coord manual runbooks CoordRequestErrors
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordrequesterrors
  - name: a client sends 50 idempotency keys a second, until its writes fail
    interval: 1m
    input_series:
      - {series: 'coord_retry_limit_used_ratio{job="coord", instance="n1", limit="principal_keys"}', values: "0+0.03x33 1x25"}
      - {series: 'coord_retry_limit_used_ratio{job="coord", instance="n1", limit="all_results"}', values: "0.1x59"}
      - {series: 'coord_requests_total{job="coord", instance="n1", code="window_full"}', values: "0x33 0+3000x25"}
    alert_rule_test:
      - {eval_time: 26m, alertname: CoordRetryLimitNear, exp_alerts: []}
      - eval_time: 27m
        alertname: CoordRetryLimitNear
        exp_alerts:
          - exp_labels: {severity: warning, job: coord, limit: principal_keys}
            exp_annotations:
              summary: "A client of coord uses 81% of the limit principal_keys."
              runbook: coord manual runbooks CoordRetryLimitNear
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordretrylimitnear
      - eval_time: 50m
        alertname: CoordRequestErrors
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "100% of the requests to coord fail for reasons of the service."
              runbook: coord manual runbooks CoordRequestErrors
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordrequesterrors
  - name: an account leaks connections at two members, and sends one burst of large values
    interval: 1m
    input_series:
      - {series: 'coord_account_limit_used_ratio{job="coord", instance="n1", limit="connections"}', values: "0.79x4 0.8x5"}
      - {series: 'coord_account_limit_used_ratio{job="coord", instance="n2", limit="connections"}', values: "0.1x4 0.9x3 6683"}
      - {series: 'coord_account_limit_used_ratio{job="coord", instance="n1", limit="byte-rate"}', values: "0x2 1 0x6"}
    alert_rule_test:
      - {eval_time: 3m, alertname: CoordAccountLimitNear, exp_alerts: []}
      - eval_time: 7m
        alertname: CoordAccountLimitNear
        exp_alerts:
          - exp_labels: {severity: warning, job: coord, limit: connections}
            exp_annotations:
              summary: "An account of coord uses 90% of its connections limit."
              runbook: coord manual runbooks CoordAccountLimitNear
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordaccountlimitnear
      - eval_time: 9m
        alertname: CoordAccountLimitNear
        exp_alerts:
          - exp_labels: {severity: warning, job: coord, limit: connections}
            exp_annotations:
              summary: "An account of coord uses over 1000% of its connections limit."
              runbook: coord manual runbooks CoordAccountLimitNear
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordaccountlimitnear
  - name: a certificate comes close to its end
    interval: 1m
    input_series:
      - {series: 'coord_conditions{job="coord", instance="n1", condition="certificate", severity="warning"}', values: "_x10 1x10"}
    alert_rule_test:
      - {eval_time: 5m, alertname: CoordCertificateExpiring, exp_alerts: []}
      - eval_time: 15m
        alertname: CoordCertificateExpiring
        exp_alerts:
          - exp_labels: {severity: warning, job: coord, instance: n1}
            exp_annotations:
              summary: "The TLS certificate of n1 or its CA expires soon, or has expired."
              runbook: coord manual runbooks CoordCertificateExpiring
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordcertificateexpiring
  - name: the data nears its limit
    interval: 1m
    input_series:
      - {series: 'coord_conditions{job="coord", instance="n1", condition="memory", severity="warning"}', values: "1x20"}
    alert_rule_test:
      - eval_time: 15m
        alertname: CoordMemoryNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "The data of coord takes more than 80% of max-data."
              runbook: coord manual runbooks CoordMemoryNearlyFull
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordmemorynearlyfull
  - name: the newest backup is 25.5 hours old at time 0
    interval: 1m
    input_series:
      - {series: 'coord_backup_last_success_timestamp_seconds{job="coord", instance="n1"}', values: "-91800x60"}
      - {series: 'coord_backup_last_success_timestamp_seconds{job="coord", instance="n2"}', values: "-200000x60"}
    alert_rule_test:
      - {eval_time: 29m, alertname: CoordBackupMissing, exp_alerts: []}
      - eval_time: 50m
        alertname: CoordBackupMissing
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "coord has no backup from the last 26 hours."
              runbook: coord manual runbooks CoordBackupMissing
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordbackupmissing
  - name: observers that are down don't endanger the quorum
    interval: 1m
    input_series:
      - {series: 'up{job="coord", instance="n1"}', values: "1x20"}
      - {series: 'up{job="coord", instance="n2"}', values: "1x20"}
      - {series: 'up{job="coord", instance="n3"}', values: "1x20"}
      - {series: 'up{job="coord", instance="o1"}', values: "1 0x19"}
      - {series: 'coord_raft_is_learner{job="coord", instance="o1"}', values: "1 stale"}
      - {series: 'up{job="coord", instance="o2"}', values: "1 0x19"}
      - {series: 'coord_raft_is_learner{job="coord", instance="o2"}', values: "1 stale"}
    alert_rule_test:
      - {eval_time: 15m, alertname: CoordQuorumAtRisk, exp_alerts: []}
  - name: all members of one cluster are down, and those of another have left service discovery
    interval: 1m
    input_series:
      - {series: 'up{job="coord", namespace="down", instance="n1"}', values: "1x4 0x30"}
      - {series: 'up{job="coord", namespace="down", instance="n2"}', values: "1x4 0x30"}
      - {series: 'up{job="coord", namespace="gone", instance="n1"}', values: "1x4 stale"}
      - {series: 'up{job="coord", namespace="well", instance="n1"}', values: "1x4 0x30"}
      - {series: 'up{job="coord", namespace="well", instance="n2"}', values: "1x35"}
    alert_rule_test:
      - {eval_time: 5m, alertname: CoordClusterDown, exp_alerts: []}
      - eval_time: 30m
        alertname: CoordClusterDown
        exp_alerts:
          - exp_labels: {severity: critical, job: coord, namespace: down}
            exp_annotations: &down
              summary: "No member of coord answers."
              runbook: coord manual runbooks CoordClusterDown
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordclusterdown
          - exp_labels: {severity: critical, job: coord, namespace: gone}
            exp_annotations: *down
  - name: two clusters have the same job, instances and term, and one loses its sessions
    interval: 1m
    input_series:
      - {series: 'coord_raft_is_leader{job="coord", namespace="a", instance="n1"}', values: "1x20"}
      - {series: 'coord_raft_is_leader{job="coord", namespace="b", instance="n1"}', values: "1x20"}
      - {series: 'coord_raft_term{job="coord", namespace="a", instance="n1"}', values: "2x20"}
      - {series: 'coord_raft_term{job="coord", namespace="b", instance="n1"}', values: "2x20"}
      - {series: 'coord_sessions{job="coord", namespace="a", instance="n1", kind="session"}', values: "100x10 0x10"}
      - {series: 'coord_sessions{job="coord", namespace="b", instance="n1", kind="session"}', values: "9000x20"}
      - {series: 'coord_sessions_expired_total{job="coord", namespace="a", instance="n1", kind="session"}', values: "0x10 100x10"}
    promql_expr_test:
      - expr: count by (alertname, namespace) (ALERTS)
        eval_time: 13m
        exp_samples: [{labels: '{alertname="CoordSessionExpiryBurst", namespace="a"}', value: 1}]
  - name: a condition lasts, and so does a note
    interval: 1m
    input_series:
      - {series: 'coord_conditions{job="coord", instance="n1", condition="next-start", severity="warning"}', values: "1x30"}
      - {series: 'coord_conditions{job="coord", instance="n1", condition="options", severity="note"}', values: "1x30"}
    alert_rule_test:
      - {eval_time: 10m, alertname: CoordCondition, exp_alerts: []}
      - eval_time: 20m
        alertname: CoordCondition
        exp_alerts:
          - exp_labels: {severity: warning, job: coord, instance: n1, condition: next-start}
            exp_annotations:
              summary: "n1 has the condition next-start; coord doctor shows its cause and repair."
              runbook: coord manual runbooks CoordCondition
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordcondition
  - name: no consumer takes an item, and another one has failed
    interval: 1m
    input_series:
      - {series: 'coord_queue_oldest_item_seconds{job="coord", instance="n1"}', values: "3000+60x40"}
      - {series: 'coord_queue_items{job="coord", instance="n1", state="failed"}', values: "0x20 1x20"}
    promql_expr_test:
      - expr: count by (alertname) (ALERTS{alertstate="firing"})
        eval_time: 20m
        exp_samples: []
    alert_rule_test:
      - eval_time: 30m
        alertname: CoordQueueBacklog
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "An item that was pushed 1h 20m 0s ago waits for a consumer."
              runbook: coord manual runbooks CoordQueueBacklog
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordqueuebacklog
      - eval_time: 30m
        alertname: CoordQueueItemsFailed
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "The queues of coord have failed items: 1."
              runbook: coord manual runbooks CoordQueueItemsFailed
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordqueueitemsfailed
  - name: an item and a run hang, and a job fails; n3 has none of these gauges
    interval: 1m
    input_series:
      - {series: 'up{job="coord", instance="n1"}', values: "1x40"}
      - {series: 'up{job="coord", instance="n2"}', values: "1x40"}
      - {series: 'up{job="coord", instance="n3"}', values: "1x40"}
      - {series: 'coord_queue_oldest_taken_seconds{job="coord", instance="n1"}', values: "3600+60x30 0x10"}
      - {series: 'coord_queue_oldest_taken_seconds{job="coord", instance="n2"}', values: "3600+60x30 0x10"}
      - {series: 'coord_once_oldest_overdue_seconds{job="coord", instance="n1"}', values: "82800+60x30 0x10"}
      - {series: 'coord_once_oldest_overdue_seconds{job="coord", instance="n2"}', values: "82800+60x30 0x10"}
      - {series: 'coord_once_problems{job="coord", instance="n1", problem="overdue"}', values: "1x30 0x10"}
      - {series: 'coord_once_problems{job="coord", instance="n2", problem="overdue"}', values: "1x30 0x10"}
      - {series: 'coord_once_problems{job="coord", instance="n1", problem="failed"}', values: "2x30 0x10"}
      - {series: 'coord_once_problems{job="coord", instance="n2", problem="failed"}', values: "2x30 0x10"}
    promql_expr_test:
      - {expr: 'ALERTS{alertstate="firing"}', eval_time: 14m, exp_samples: []}
      - {expr: ALERTS, eval_time: 31m, exp_samples: []}
    alert_rule_test:
      - eval_time: 20m
        alertname: CoordQueueItemTakenLong
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "A consumer has had an item of coord for 1h 20m 0s; it may hang."
              runbook: coord manual runbooks CoordQueueItemTakenLong
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordqueueitemtakenlong
      - eval_time: 20m
        alertname: CoordJobOverdue
        exp_alerts:
          - exp_labels: {severity: warning, job: coord}
            exp_annotations:
              summary: "A run in coord began 23h 20m 0s ago and is overdue: later starts fail."
              runbook: coord manual runbooks CoordJobOverdue
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordjoboverdue
      - eval_time: 20m
        alertname: CoordJobFailed
        exp_alerts:
          - exp_labels: {severity: warning, job: coord, problem: failed}
            exp_annotations:
              summary: "Jobs of coord whose last run counts as failed: 2."
              runbook: coord manual runbooks CoordJobFailed
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordjobfailed
  - name: healthy work often ends a little late
    interval: 1m
    input_series:
      - {series: 'coord_queue_oldest_taken_seconds{job="coord", instance="n1"}', values: "3500+60x4 3500+60x4 3500+60x4 3500+60x4 3500+60x4 3500+60x4 3500+60x4 3500+60x4"}
      - {series: 'coord_once_oldest_overdue_seconds{job="coord", instance="n1"}', values: "0 3300+60x3 0 3300+60x3 0 3300+60x3 0 3300+60x3 0 3300+60x3 0 3300+60x3 0 3300+60x3 0 3300+60x3"}
      - {series: 'coord_once_problems{job="coord", instance="n1", problem="overdue"}', values: "1x40"}
    promql_expr_test:
      - {expr: 'last_over_time(ALERTS{alertstate="firing"}[1h])', eval_time: 39m, exp_samples: []}
  - name: a member is cut off, and its old state has a waiter, a waiting item and a failed one
    interval: 1m
    input_series:
      - {series: 'coord_ready{job="coord", instance="n3"}', values: "0x30"}
      - {series: 'coord_lock_oldest_waiter_seconds{job="coord", instance="n3"}', values: "600+60x30"}
      - {series: 'coord_queue_oldest_item_seconds{job="coord", instance="n3"}', values: "3600+60x30"}
      - {series: 'coord_queue_items{job="coord", instance="n3", state="failed"}', values: "1x30"}
    promql_expr_test:
      - {expr: 'ALERTS{alertname!="CoordNotReady"}', eval_time: 30m, exp_samples: []}
  - name: the clock of one member is ahead
    interval: 1m
    input_series:
      - {series: 'coord_queue_oldest_taken_seconds{job="coord", instance="n1"}', values: "5x20"}
      - {series: 'coord_queue_oldest_taken_seconds{job="coord", instance="n2"}', values: "7205x20"}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 20m, exp_samples: []}
  - name: other programs have "coord" in their job
    interval: 1m
    input_series:
      - {series: 'up{job="trino-coordinator", instance="a"}', values: "1x10 0x20"}
      - {series: 'up{job="trino-coordinator", instance="b"}', values: "0x30"}
      - {series: 'up{job="coord-machines", instance="a"}', values: "1x30"}
      - {series: 'up{job="coord-machines", instance="b"}', values: "1x30"}
      - {series: 'up{job="coord-machines", instance="c"}', values: "1x10 0x20"}
      - {series: 'process_start_time_seconds{job="trino-coordinator", instance="a"}', values: "0+60x30"}
      - {series: 'ALERTS_FOR_STATE{alertname="CoordinatorSlow", job="trino-coordinator"}', values: "0+60x30"}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 25m, exp_samples: []}
  - name: jobs of coord have longer names; one has a member that has never answered, and the other is known only from the recording rule
    interval: 1m
    input_series:
      - {series: 'up{job="prod/coord", instance="n1"}', values: "1x10"}
      - {series: 'coord_raft_has_leader{job="prod/coord", instance="n1"}', values: "1x10"}
      - {series: 'up{job="prod/coord", instance="n2"}', values: "0x10"}
      - {series: 'up{job="coord-down-for-days", instance="n1"}', values: "0x10"}
      - {series: 'coord:up{job="coord-down-for-days", instance="n1"}', values: "0"}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 10m
        exp_samples:
          - {labels: '{alertname="CoordMemberDown", job="prod/coord"}', value: 1}
          - {labels: '{alertname="CoordMemberDown", job="coord-down-for-days"}', value: 1}
          - {labels: '{alertname="CoordClusterDown", job="coord-down-for-days"}', value: 1}
  - name: one member crashes between all scrapes, and another one is restarted four times
    interval: 1m
    input_series:
      - {series: 'process_start_time_seconds{job="coord", instance="n1"}', values: "0+60x10 600x40"}
      - {series: 'process_start_time_seconds{job="coord", instance="n2"}', values: "0+60x4 240x46"}
      - {series: 'coord_raft_has_leader{job="coord", instance="n1"}', values: "1x50"}
      - {series: 'coord_raft_has_leader{job="coord", instance="n2"}', values: "1x50"}
    alert_rule_test:
      - eval_time: 10m
        alertname: CoordMemberRestarts
        exp_alerts:
          - exp_labels: {severity: warning, job: coord, instance: n1}
            exp_annotations:
              summary: "n1 has restarted at least 10 times within two hours."
              runbook: coord manual runbooks CoordMemberRestarts
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordmemberrestarts
      - {eval_time: 31m, alertname: CoordMemberRestarts, exp_alerts: []}
  - name: faults come back six times, and always end before their alerts fire
    interval: 1m
    input_series:
      - {series: 'coord_read_only{job="coord", instance="n1"}', values: "0 1 0 1 0 1 0 1 0 1 0 1 0x120"}
      - {series: 'coord_ready{job="coord", instance="n2"}', values: "1 0 1 0 1 0 1 0 1 0 1x120"} # only five times
      - series: 'coord_conditions{job="coord", instance="n3", condition="disk-space", severity="warning"}'
        values: "1x13 stale 1x13 stale 1x13 stale 1x13 stale 1x13 stale 1x13 stale"
    alert_rule_test:
      - {eval_time: 10m, alertname: CoordFaultRecurs, exp_alerts: []}
      - eval_time: 15m
        alertname: CoordFaultRecurs
        exp_alerts:
          - exp_labels: {severity: critical, job: coord, alert: CoordReadOnly}
            exp_annotations:
              summary: "The fault of CoordReadOnly in coord has begun at least 6 times within two hours."
              runbook: coord manual runbooks CoordFaultRecurs
              runbook_url: https://github.com/coord-kv/coord/blob/main/docs/operate/runbooks.md#coordfaultrecurs
    promql_expr_test:
      - expr: count by (alert, condition, instance, severity) (ALERTS{alertstate="firing"})
        eval_time: 80m
        exp_samples: [{labels: '{alert="CoordCondition", condition="disk-space", instance="n3", severity="warning"}', value: 1}]
      - {expr: ALERTS, eval_time: 115m, exp_samples: []}
  - name: seven members are restarted one after the other
    interval: 1m
    input_series:
      - series: 'coord_conditions{job="coord", instance="n1", condition="peer-link", severity="warning"}'
        values: "1 stale 1 stale 1 stale 1 stale 1 stale 1 stale"
    promql_expr_test:
      - {expr: ALERTS, eval_time: 15m, exp_samples: []}
