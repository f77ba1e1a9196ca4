# Written by `cdktf-etcd monitoring`, which overwrites this file. Sources of the limits:
# - mixin: https://github.com/etcd-io/etcd/blob/main/contrib/mixin/alerts/alerts.libsonnet
# - OpenShift: https://github.com/openshift/cluster-etcd-operator/blob/master/jsonnet/custom.libsonnet
# - verify: the same limit as in `cdktf-etcd verify`
groups:
  - name: etcd-$cluster
    rules:
      # mixin: 20 minutes, which is longer than the replacement of an instance.
      - alert: EtcdMemberDown
        expr: up{job="etcd-$cluster"} unless etcd_server_has_leader{job="etcd-$cluster"} == 1
        for: 20m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.member }} of cluster $cluster is down, or cannot reach the leader"

      # mixin: 3 minutes; more if a roll stops the cluster for longer. A leader without a quorum steps down.
      - alert: EtcdNoQuorum
        expr: count(up{job="etcd-$cluster"}) unless max(etcd_server_has_leader{job="etcd-$cluster"}) == 1
        for: $outage
        labels: { severity: critical }
        annotations:
          summary: no member of cluster $cluster reports a leader

      # mixin: 4 in 15 minutes. Like OpenShift, this counts changes of the role, two for each election, because etcd's
      # own counter also counts restarts. A roll or a defragmentation moves the leader once.
      - alert: EtcdFrequentElections
        expr: sum(changes(etcd_server_is_leader{job="etcd-$cluster"}[15m])) / 2 >= 4
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: cluster $cluster has changed its leader at least 4 times in 15 minutes

      # Our own limits: the replacement of the CAs restarts each member three times. The second one finds a member that
      # restarts just often enough to hold back EtcdMemberDown and EtcdChecksFailing.
      - alert: EtcdFrequentRestarts
        expr: |
          changes(process_start_time_seconds{job="etcd-$cluster"}[30m]) >= 5
          or changes(process_start_time_seconds{job="etcd-$cluster"}[3h]) >= 7
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.member }} of cluster $cluster has restarted {{ $value }} times"

      # OpenShift and verify: 75%.
      - alert: EtcdDatabaseNearlyFull
        expr: |
          max(etcd_mvcc_db_total_size_in_bytes{job="etcd-$cluster"}
            / (etcd_server_quota_backend_bytes{job="etcd-$cluster"} > 0)) >= 0.75
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: cluster $cluster uses {{ $value | humanizePercentage }} of its quota

      # No metric of etcd says whether an alarm is active.
      - alert: EtcdAlarmActive
        expr: max(cdktf_etcd_verify_check_outcome{cluster="$cluster", check="no-alarms"} == 2)
        labels: { severity: critical }
        annotations:
          summary: cluster $cluster has an alarm, and refuses writes

      # mixin: 500 ms for the write-ahead log, 250 ms for commits.
      # A few stalls above a second cause elections, but do not change the percentile. The nearest bucket is 1.024 s.
      - alert: EtcdSlowDisk
        expr: |
          histogram_quantile(0.99, rate(etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd-$cluster"}[5m])) > 0.5
          or
          histogram_quantile(0.99,
            rate(etcd_disk_backend_commit_duration_seconds_bucket{job="etcd-$cluster"}[5m])) > 0.25
          or
          increase(etcd_disk_wal_fsync_duration_seconds_count{job="etcd-$cluster"}[30m]) - ignoring (le)
            increase(etcd_disk_wal_fsync_duration_seconds_bucket{job="etcd-$cluster", le="1.024"}[30m]) >= 3
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.member }} of cluster $cluster has a slow disk"

      # verify says when a certificate is due. `maintain` then has two nights, or half of the time that is left.
      # The last values count for an hour, because a run that cannot reach the cluster reports none.
      - alert: EtcdCertificateNotRenewed
        expr: |
          time() > (max by (purpose, owner) (
            last_over_time(cdktf_etcd_verify_certificate_renewal_timestamp_seconds{cluster="$cluster"}[1h])
            + clamp_max((
              last_over_time(cdktf_etcd_verify_certificate_expiry_timestamp_seconds{cluster="$cluster"}[1h])
              - last_over_time(cdktf_etcd_verify_certificate_renewal_timestamp_seconds{cluster="$cluster"}[1h])
            ) / 2, 2 * 86400)))
        labels: { severity: warning }
        annotations:
          summary: "the {{ $labels.purpose }} certificate of {{ $labels.owner }} in cluster $cluster was not renewed"

      # verify: 4 hours. Members take turns, so each one that is down leaves a gap of an hour.
      - alert: EtcdBackupTooOld
        expr: |
          time() - max(last_over_time(cdktf_etcd_verify_latest_backup_timestamp_seconds{cluster="$cluster"}[1h]))
            > 4 * 3600
        labels: { severity: warning }
        annotations:
          summary: the latest backup of cluster $cluster is {{ $value | humanizeDuration }} old

      # verify: 4 hours, as above.
      - alert: EtcdBackupMissing
        expr: |
          count(cdktf_etcd_verify_last_run_timestamp_seconds{cluster="$cluster"})
          unless count(cdktf_etcd_verify_latest_backup_timestamp_seconds{cluster="$cluster"})
        for: 4h
        labels: { severity: warning }
        annotations:
          summary: verify finds no backup of cluster $cluster

      # As long as EtcdMemberDown. Checks can fail during a whole roll, so each restart begins the time again.
      - alert: EtcdChecksFailing
        expr: |
          min(cdktf_etcd_verify_healthy{cluster="$cluster"}) == 0
          unless on () (up{job="etcd-$cluster"} == 0
            or changes(process_start_time_seconds{job="etcd-$cluster"}[5m]) > 0)
        for: 20m
        labels: { severity: warning }
        annotations:
          summary: verify fails for cluster $cluster, although all members are running

      # Our own limit: three runs of a timer that runs every 5 minutes.
      - alert: EtcdChecksStopped
        expr: absent(time() - max(cdktf_etcd_verify_last_run_timestamp_seconds{cluster="$cluster"}) < 15 * 60)
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: no recent result of verify for cluster $cluster; alarms, certificates and backups are not watched

      # As long as EtcdMemberDown, which cannot fire without this job.
      - alert: EtcdScrapeJobMissing
        expr: absent(up{job="etcd-$cluster"})
        for: 20m
        labels: { severity: warning }
        annotations:
          summary: Prometheus does not scrape cluster $cluster
