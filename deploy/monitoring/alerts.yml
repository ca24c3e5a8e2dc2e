# Alert rules for Prometheus. docs/monitoring.md#alerts explains how to load them.
# Every voter exports the gauges of the masters, so their rules aggregate, and a cluster raises each alert once.
groups:
  - name: "Catena: requests fail"
    rules:
      - alert: CatenaDown
        expr: up{job=~".*catena.*"} == 0 or absent(up{job=~".*catena.*"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Prometheus cannot scrape {{ or $labels.instance "any node" }}.'
          runbook_url: docs/reference/alerts.md#requests-fail
      - alert: CatenaRequestsFail
        expr: sum without (operation, status, code) (rate(catena_s3_requests_total{code=~"ServiceUnavailable|InternalError"}[3m])) > 0
        for: 4m
        labels: {severity: critical}
        annotations:
          summary: 'Requests to {{ $labels.instance }} keep failing.'
          runbook_url: docs/reference/alerts.md#requests-fail
      # A series begins with its first event, which increase() does not see.
      - alert: CatenaDownloadsAborted
        expr: |-
          increase(catena_s3_aborted_responses_total{reason="server"}[10m]) > 0
          or (catena_s3_aborted_responses_total{reason="server"} > 0 unless catena_s3_aborted_responses_total{reason="server"} offset 10m)
          and on (job, instance) up offset 10m == 1
        labels: {severity: warning}
        annotations:
          summary: 'Downloads from {{ $labels.instance }} broke off.'
          runbook_url: docs/reference/alerts.md#requests-fail
      - alert: CatenaChainsUnwritable
        expr: max by (job, namespace) (catena_master_chains_unwritable) > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} chains accept no writes.'
          runbook_url: docs/reference/alerts.md#requests-fail
      - alert: CatenaDisksHang
        expr: catena_node_disks_awaited > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'Most disks of {{ $labels.instance }} hang.'
          runbook_url: docs/reference/alerts.md#requests-fail
      - alert: CatenaSplitStalled
        expr: max by (job, namespace) (catena_master_tablets_splitting) > 0 and max by (job, namespace) (changes(catena_master_tablets[2m])) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'A split has stalled.'
          runbook_url: docs/reference/alerts.md#requests-fail
      - alert: CatenaIdentitiesStale
        expr: catena_s3_identities_age_seconds > 30
        labels: {severity: critical}
        annotations:
          summary: 'Gateway {{ $labels.instance }} cannot refresh users.'
          runbook_url: docs/reference/alerts.md#requests-fail
      - alert: CatenaOverloaded
        expr: rate(catena_s3_overload_total[5m]) > 1
        labels: {severity: warning}
        annotations:
          summary: 'Gateway {{ $labels.instance }} turns clients away.'
          runbook_url: docs/reference/alerts.md#requests-fail
  - name: "Catena: copies or masters are missing"
    rules:
      - alert: CatenaDiskFailed
        expr: catena_store_failed > 0
        labels: {severity: critical}
        annotations:
          summary: 'Store {{ $labels.store }} on {{ $labels.instance }} has failed.'
          runbook_url: docs/reference/alerts.md#copies-or-masters-are-missing
      - alert: CatenaSingleCopy
        expr: max by (job, namespace) (catena_master_factor) == 1
        labels: {severity: info}
        annotations:
          summary: 'Each object has only one copy.'
          runbook_url: docs/reference/alerts.md#copies-or-masters-are-missing
      - alert: CatenaBacklogMissed
        expr: increase(catena_store_backlog_misses_total[1h]) > 0
        labels: {severity: info}
        annotations:
          summary: 'A whole tablet is copied from store {{ $labels.store }} on {{ $labels.instance }}.'
          runbook_url: docs/reference/alerts.md#copies-or-masters-are-missing
      - alert: CatenaBelowFactor
        expr: max by (job, namespace) (catena_master_chains_below_factor) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} chains lack a replica.'
          runbook_url: docs/reference/alerts.md#copies-or-masters-are-missing
      - alert: CatenaVotersMissing
        expr: max by (job, namespace) (catena_master_voters_missing) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'The masters lack {{ $value }} votes.'
          runbook_url: docs/reference/alerts.md#copies-or-masters-are-missing
      - alert: CatenaVotersShareDisk
        expr: max by (job, namespace) (catena_master_voters_sharing_disk) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Most voters are on one disk.'
          runbook_url: docs/reference/alerts.md#copies-or-masters-are-missing
      - alert: CatenaGroupsDegraded
        expr: max by (job, namespace) (catena_master_groups_degraded) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} coding groups lack a position.'
          runbook_url: docs/reference/alerts.md#copies-or-masters-are-missing
      - alert: CatenaGroupsUnreadable
        expr: max by (job, namespace) (catena_master_groups_unreadable) > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} coding groups cannot be read.'
          runbook_url: docs/reference/alerts.md#copies-or-masters-are-missing
      - alert: CatenaGroupsCrowded
        expr: max by (job, namespace) (catena_master_groups_crowded) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} coding groups depend on one disk, host, rack or zone.'
          runbook_url: docs/reference/alerts.md#copies-or-masters-are-missing
  - name: "Catena: a disk is slow or damaged"
    rules:
      - alert: CatenaDiskSlow
        expr: catena_store_slow > 0
        labels: {severity: warning}
        annotations:
          summary: 'Writes wait for store {{ $labels.store }} on {{ $labels.instance }}.'
          runbook_url: docs/reference/alerts.md#a-disk-is-slow-or-damaged
      - alert: CatenaDiskDamagesData
        expr: catena_store_failing > 0
        labels: {severity: critical}
        annotations:
          summary: 'Store {{ $labels.store }} on {{ $labels.instance }} damages new data.'
          runbook_url: docs/reference/alerts.md#a-disk-is-slow-or-damaged
      - alert: CatenaDamagedReads
        expr: increase(catena_store_damaged_reads_total[1d]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Store {{ $labels.store }} on {{ $labels.instance }} returned damaged data.'
          runbook_url: docs/reference/alerts.md#a-disk-is-slow-or-damaged
      - alert: CatenaDamageNotRepaired
        expr: catena_store_damaged_chunks > 0
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: 'Store {{ $labels.store }} on {{ $labels.instance }} has {{ $value }} damaged chunks.'
          runbook_url: docs/reference/alerts.md#a-disk-is-slow-or-damaged
      - alert: CatenaDataMissing
        expr: increase(catena_s3_missing_data_reads_total[1d]) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Gateway {{ $labels.instance }} found objects without data.'
          runbook_url: docs/reference/alerts.md#a-disk-is-slow-or-damaged
      - alert: CatenaScrubProblems
        expr: catena_store_scrub_problems > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The scrub of store {{ $labels.store }} on {{ $labels.instance }} cannot repair or verify something.'
          runbook_url: docs/reference/alerts.md#a-disk-is-slow-or-damaged
      - alert: CatenaScrubLate
        expr: >-
          time() - (catena_store_scrub_verified_timestamp_seconds > 0) > 29 * 86400
          unless time() - catena_store_scrub_verified_timestamp_seconds < 2 * catena_store_scrub_interval_seconds + 86400
        labels: {severity: warning}
        annotations:
          summary: 'The scrub of store {{ $labels.store }} on {{ $labels.instance }} is late.'
          runbook_url: docs/reference/alerts.md#a-disk-is-slow-or-damaged
      - alert: CatenaFirstScrubLate
        expr: catena_store_scrub_verified_timestamp_seconds == 0
        for: 27d
        labels: {severity: warning}
        annotations:
          summary: 'Store {{ $labels.store }} on {{ $labels.instance }} was never scrubbed.'
          runbook_url: docs/reference/alerts.md#a-disk-is-slow-or-damaged
      - alert: CatenaMalformedRows
        expr: catena_node_malformed_rows > 0
        labels: {severity: critical}
        annotations:
          summary: 'Node {{ $labels.instance }} cannot decode {{ $value }} rows.'
          runbook_url: docs/reference/alerts.md#a-disk-is-slow-or-damaged
      - alert: CatenaIdentitiesDamaged
        expr: catena_s3_identities_damaged > 0
        labels: {severity: critical}
        annotations:
          summary: 'Gateway {{ $labels.instance }} has {{ $value }} damaged identity records.'
          runbook_url: docs/reference/alerts.md#a-disk-is-slow-or-damaged
  - name: "Catena: space runs out"
    rules:
      - alert: CatenaDiskNearlyFull
        expr: catena_store_free_bytes / catena_store_capacity_bytes < 0.1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Store {{ $labels.store }} on {{ $labels.instance }} has {{ $value | humanizePercentage }} of its space left.'
          runbook_url: docs/reference/alerts.md#space-runs-out
      - alert: CatenaChainsFull
        expr: max by (job, namespace) (catena_master_chains_full) > 0
        labels: {severity: critical}
        annotations:
          summary: '{{ $value }} chains refuse new objects.'
          runbook_url: docs/reference/alerts.md#space-runs-out
      - alert: CatenaMasterDiskFull
        expr: catena_node_master_disk_full > 0
        labels: {severity: critical}
        annotations:
          summary: 'The disk of master {{ $labels.instance }} is full.'
          runbook_url: docs/reference/alerts.md#space-runs-out
      - alert: CatenaQuotaExceeded
        expr: |-
          increase(catena_s3_requests_total{code="QuotaExceeded"}[10m]) > 0
          or (catena_s3_requests_total{code="QuotaExceeded"} > 0 unless catena_s3_requests_total{code="QuotaExceeded"} offset 10m)
          and on (job, instance) up offset 10m == 1
        labels: {severity: info}
        annotations:
          summary: 'Writes to {{ $labels.instance }} exceed a quota.'
          runbook_url: docs/reference/alerts.md#space-runs-out
      - alert: CatenaExpiryLate
        expr: catena_store_expiry_backlog_age_seconds > 86400
        labels: {severity: warning}
        annotations:
          summary: 'Expiry on {{ $labels.instance }} is more than a day late.'
          runbook_url: docs/reference/alerts.md#space-runs-out
      - alert: CatenaExpiryFails
        expr: increase(catena_store_expiry_failures_total[30m]) > 0
        for: 2h
        labels: {severity: warning}
        annotations:
          summary: 'Lifecycle rules keep failing on {{ $labels.instance }}.'
          runbook_url: docs/reference/alerts.md#space-runs-out
      - alert: CatenaTabletsNearLimit
        expr: max by (job, namespace) (catena_master_tablets / catena_master_tablets_limit) > 0.9
        labels: {severity: warning}
        annotations:
          summary: 'Tablets will soon stop splitting.'
          runbook_url: docs/reference/alerts.md#space-runs-out
  # Every gateway exports the figures of the whole cluster. `catena status` has the same thresholds.
  - name: "Catena: events wait or are lost"
    rules:
      - alert: CatenaEventsDropped
        expr: max by (job, namespace, target) (catena_s3_events_dropped) > 0
        labels: {severity: critical}
        annotations:
          summary: 'Target {{ $labels.target }} has lost {{ $value }} events.'
          runbook_url: docs/reference/alerts.md#events-wait-or-are-lost
      - alert: CatenaEventBacklogNearlyFull
        expr: max by (job, namespace, target) (catena_s3_events_backlog_fill_ratio) >= 0.75
        labels: {severity: critical}
        annotations:
          summary: 'Target {{ $labels.target }} is about to lose events.'
          runbook_url: docs/reference/alerts.md#events-wait-or-are-lost
      - alert: CatenaEventBacklogFills
        expr: max by (job, namespace, target) (catena_s3_events_backlog_fill_ratio) >= 0.25
        labels: {severity: warning}
        annotations:
          summary: 'The backlog of target {{ $labels.target }} is at {{ $value | humanizePercentage }} of its bound.'
          runbook_url: docs/reference/alerts.md#events-wait-or-are-lost
      - alert: CatenaEventBacklogLacksSpace
        expr: max by (job, namespace, target) (catena_s3_events_backlog_lacks_space) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Target {{ $labels.target }} may soon lose events, because they wait on disks with little free space.'
          runbook_url: docs/reference/alerts.md#events-wait-or-are-lost
      - alert: CatenaEventsLate
        expr: max by (job, namespace, target) (catena_s3_events_backlog_age_seconds) >= 3600
        labels: {severity: warning}
        annotations:
          summary: 'Events have waited for target {{ $labels.target }} for {{ $value | humanizeDuration }}.'
          runbook_url: docs/reference/alerts.md#events-wait-or-are-lost
      - alert: CatenaEventTargetFails
        expr: max by (job, namespace, target) (catena_s3_events_target_failing) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Target {{ $labels.target }} fails to take some or all events.'
          runbook_url: docs/reference/alerts.md#events-wait-or-are-lost
      - alert: CatenaEventTargetMissing
        expr: max by (job, namespace, target) (catena_s3_events_target_missing) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'A gateway lacks the target {{ $labels.target }}.'
          runbook_url: docs/reference/alerts.md#events-wait-or-are-lost
      - alert: CatenaEventsSetAside
        expr: max by (job, namespace, target) (catena_s3_events_set_aside) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Target {{ $labels.target }} has refused {{ $value }} events.'
          runbook_url: docs/reference/alerts.md#events-wait-or-are-lost
  # Every gateway exports the figures of the whole cluster. A time of 0 stands for a copy that is not complete, or for no report.
  - name: "Catena: a copy falls behind"
    rules:
      - alert: CatenaReplicationFails
        expr: max by (job, namespace, bucket, target) (catena_s3_replication_failing) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'The copy of {{ $labels.bucket }} at {{ $labels.target }} fails.'
          runbook_url: docs/reference/alerts.md#a-copy-falls-behind
      - alert: CatenaReplicationBehind
        expr: >-
          time() - max by (job, namespace, bucket, target) (catena_s3_replication_complete_timestamp_seconds) > 1800
          unless max by (job, namespace, bucket, target) (catena_s3_replication_paused) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'The copy of {{ $labels.bucket }} at {{ $labels.target }} is old or incomplete.'
          runbook_url: docs/reference/alerts.md#a-copy-falls-behind
      - alert: CatenaReplicationPaused
        expr: max by (job, namespace, bucket, target) (catena_s3_replication_paused) == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: 'The copy of {{ $labels.bucket }} at {{ $labels.target }} is paused.'
          runbook_url: docs/reference/alerts.md#a-copy-falls-behind
      - alert: CatenaStandbyUnreached
        expr: max by (job, namespace) (catena_s3_site_failing) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'This site cannot bring its standby up to date.'
          runbook_url: docs/reference/alerts.md#a-copy-falls-behind
      - alert: CatenaStandbyLost
        expr: max by (job, namespace) (catena_s3_site_needs_pairing) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'The standby has lost its pairing, and probably its data. Run `catena replicate pair` there again.'
          runbook_url: docs/reference/alerts.md#a-copy-falls-behind
      - alert: CatenaStandbyUnreadable
        expr: max by (job, namespace) (catena_s3_site_copy_unreadable) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'The standby cannot read all its objects. Run `catena status` there.'
          runbook_url: docs/reference/alerts.md#a-copy-falls-behind
      - alert: CatenaSiteReadOnly
        expr: max by (job, namespace) (catena_s3_site_switching) == 1
        for: 15m
        labels: {severity: critical}
        annotations:
          summary: 'This site refuses writes, because a switch of sites has not been finished.'
          runbook_url: docs/reference/alerts.md#a-copy-falls-behind
      - alert: CatenaSourceSilent
        expr: >-
          time() - max by (job, namespace) (catena_s3_standby_contact_timestamp_seconds) > 300
          and max by (job, namespace) (catena_s3_standby) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'This standby gets no reports from its source.'
          runbook_url: docs/reference/alerts.md#a-copy-falls-behind
      - alert: CatenaStandbyBehind
        expr: >-
          time() - max by (job, namespace) (catena_s3_standby_complete_timestamp_seconds) > 1800
          and max by (job, namespace) (catena_s3_standby) == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'This standby is old or incomplete.'
          runbook_url: docs/reference/alerts.md#a-copy-falls-behind
  - name: "Catena: the process needs attention"
    rules:
      - alert: CatenaTLSCertificateExpires
        expr: catena_node_tls_certificate_expiry_timestamp_seconds - time() < 7 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'The S3 certificate of {{ $labels.instance }} expires within a week.'
          runbook_url: docs/reference/alerts.md#the-process-needs-attention
      - alert: CatenaPeopleUnchecked
        expr: catena_s3_people_unchecked > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: 'Gateway {{ $labels.instance }} cannot check some people at their provider.'
          runbook_url: docs/reference/alerts.md#the-process-needs-attention
      - alert: CatenaKeysLapse
        expr: catena_s3_people_lapsing > 0
        labels: {severity: warning}
        annotations:
          summary: 'Keys of {{ $value }} people are in use, and pause within a week.'
          runbook_url: docs/reference/alerts.md#the-process-needs-attention
      - alert: CatenaAuditLogFails
        expr: >-
          catena_s3_audit_failing > 0 or increase(catena_s3_audit_lost_entries_total[1h]) > 0
          or min_over_time(catena_s3_audit_webhook_failing[2m]) > 0 or increase(catena_s3_audit_webhook_lost_records_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'The audit log of {{ $labels.instance }} fails or has a gap.'
          runbook_url: docs/reference/alerts.md#the-process-needs-attention
      - alert: CatenaEncryptionKeyUnavailable
        expr: catena_node_kms_unavailable > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} cannot use an encryption key.'
          runbook_url: docs/reference/alerts.md#the-process-needs-attention
      - alert: CatenaKeyFileMissing
        expr: catena_node_kms_key_file_missing > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'The file of the KMS root key of {{ $labels.instance }} is gone. Do not restart without it.'
          runbook_url: docs/reference/alerts.md#the-process-needs-attention
      - alert: CatenaVaultTokenExpires
        expr: catena_node_kms_token_ending > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: 'The token for Vault of {{ $labels.instance }} ends soon.'
          runbook_url: docs/reference/alerts.md#the-process-needs-attention
      - alert: CatenaProvisioningIncomplete
        expr: catena_s3_provision_incomplete > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: 'Gateway {{ $labels.instance }} has not applied all declared buckets and users.'
          runbook_url: docs/reference/alerts.md#the-process-needs-attention
      - alert: CatenaFileDescriptorsLow
        expr: increase(catena_node_file_descriptor_waits_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.instance }} waits for file descriptors.'
          runbook_url: docs/reference/alerts.md#the-process-needs-attention
      - alert: CatenaLogLinesDropped
        expr: increase(catena_node_log_lines_dropped_total[10m]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.instance }} drops log lines.'
          runbook_url: docs/reference/alerts.md#the-process-needs-attention
  - name: "Catena: in a cluster"
    rules:
      - alert: CatenaNoLeader
        expr: max by (job, namespace) (up{job=~".*catena.*"}) == 1 unless max by (job, namespace) (catena_master_leader) == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: 'The masters have no leader.'
          runbook_url: docs/reference/alerts.md#in-a-cluster
      - alert: CatenaNodesAbsent
        expr: max by (job, namespace) (catena_master_nodes_absent) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} nodes are down or cut off.'
          runbook_url: docs/reference/alerts.md#in-a-cluster
      - alert: CatenaChainsShareHost
        expr: max by (job, namespace) (catena_master_chains_sharing_host) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: '{{ $value }} chains stop if one host does.'
          runbook_url: docs/reference/alerts.md#in-a-cluster
      # Only the nodes of a cluster have that certificate, so a single server stays quiet.
      - alert: CatenaTooFewHosts
        expr: |-
          max by (job, namespace) (catena_master_storage_hosts < catena_master_factor)
          and on (job, namespace) catena_node_certificate_expiry_timestamp_seconds
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: 'The cluster has fewer hosts than copies.'
          runbook_url: docs/reference/alerts.md#in-a-cluster
      - alert: CatenaMovesStopped
        expr: max by (job, namespace) (catena_master_moves_stopped) == 1
        for: 1d
        labels: {severity: warning}
        annotations:
          summary: 'Drains and rebalancing have been stopped for a day.'
          runbook_url: docs/reference/alerts.md#in-a-cluster
      - alert: CatenaPeerUnreachable
        expr: sum without (lane) (rate(catena_node_transport_failures_total{reason="dial"}[3m])) > 0
        for: 4m
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.instance }} cannot reach another.'
          runbook_url: docs/reference/alerts.md#in-a-cluster
      - alert: CatenaLinkSlow
        expr: rate(catena_node_transport_dropped_total{reason="queue_full"}[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: 'A link of {{ $labels.instance }} is too slow.'
          runbook_url: docs/reference/alerts.md#in-a-cluster
      - alert: CatenaNodeCertificateExpires
        expr: catena_node_certificate_expiry_timestamp_seconds - time() < 30 * 86400
        labels: {severity: warning}
        annotations:
          summary: 'Node {{ $labels.instance }} has not renewed its certificate.'
          runbook_url: docs/reference/alerts.md#in-a-cluster
