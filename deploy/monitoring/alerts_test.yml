rule_files: [alerts.yml]
evaluation_interval: 1m
tests:
  - name: every alert fires for the bad cluster, and none for the good one
    interval: 1m
    input_series:
      - {series: 'up{job="catena-good"}', values: 1+0x130}
      - {series: 'up{job="catena-bad"}', values: 1+0x130}
      - {series: 'up{job="catena-bad", instance="h2"}', values: 0+0x130}
      - {series: 'catena_s3_requests_total{job="catena-good", code="InternalError"}', values: 0+0x126 1+0x4}
      - {series: 'catena_s3_requests_total{job="catena-bad", code="InternalError"}', values: 0+1x130}
      - {series: 'catena_s3_aborted_responses_total{job="catena-good", reason="server"}', values: 1+0x130}
      - {series: 'catena_s3_aborted_responses_total{job="catena-bad", reason="server"}', values: _x125 1+0x5}
      - {series: 'catena_master_chains_unwritable{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_master_chains_unwritable{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_node_disks_awaited{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_node_disks_awaited{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_master_tablets_splitting{job="catena-good"}', values: 1+0x130}
      - {series: 'catena_master_tablets_splitting{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_master_tablets{job="catena-good"}', values: 10+1x130}
      - {series: 'catena_master_tablets{job="catena-bad"}', values: 950+0x130}
      - {series: 'catena_s3_identities_age_seconds{job="catena-good"}', values: 2+0x130}
      - {series: 'catena_s3_identities_age_seconds{job="catena-bad"}', values: 31+0x130}
      - {series: 'catena_s3_overload_total{job="catena-good"}', values: 0+30x130}
      - {series: 'catena_s3_overload_total{job="catena-bad"}', values: 0+90x130}
      - {series: 'catena_store_failed{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_store_failed{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_master_factor{job="catena-good"}', values: 3+0x130}
      - {series: 'catena_master_factor{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_store_backlog_misses_total{job="catena-good"}', values: 5+0x130}
      - {series: 'catena_store_backlog_misses_total{job="catena-bad"}', values: 5+1x130}
      - {series: 'catena_master_chains_below_factor{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_master_chains_below_factor{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_master_voters_missing{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_master_voters_missing{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_master_voters_sharing_disk{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_master_voters_sharing_disk{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_master_groups_degraded{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_master_groups_degraded{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_master_groups_unreadable{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_master_groups_unreadable{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_master_groups_crowded{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_master_groups_crowded{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_store_slow{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_store_slow{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_store_failing{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_store_failing{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_store_damaged_reads_total{job="catena-good"}', values: 5+0x130}
      - {series: 'catena_store_damaged_reads_total{job="catena-bad"}', values: 5+1x130}
      - {series: 'catena_store_damaged_chunks{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_store_damaged_chunks{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_s3_missing_data_reads_total{job="catena-good"}', values: 5+0x130}
      - {series: 'catena_s3_missing_data_reads_total{job="catena-bad"}', values: 5+1x130}
      - {series: 'catena_store_scrub_problems{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_store_scrub_problems{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_node_malformed_rows{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_node_malformed_rows{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_s3_identities_damaged{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_s3_identities_damaged{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_store_free_bytes{job="catena-good"}', values: 11+0x130}
      - {series: 'catena_store_free_bytes{job="catena-bad"}', values: 9+0x130}
      - {series: 'catena_store_capacity_bytes{job="catena-good"}', values: 100+0x130}
      - {series: 'catena_store_capacity_bytes{job="catena-bad"}', values: 100+0x130}
      - {series: 'catena_master_chains_full{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_master_chains_full{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_node_master_disk_full{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_node_master_disk_full{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_s3_requests_total{job="catena-good", code="QuotaExceeded"}', values: 1+0x130}
      - {series: 'catena_s3_requests_total{job="catena-bad", code="QuotaExceeded"}', values: 0+1x130}
      - {series: 'catena_store_expiry_backlog_age_seconds{job="catena-good"}', values: 80000+0x130}
      - {series: 'catena_store_expiry_backlog_age_seconds{job="catena-bad"}', values: 90000+0x130}
      - {series: 'catena_store_expiry_failures_total{job="catena-good"}', values: 5+0x130}
      - {series: 'catena_store_expiry_failures_total{job="catena-bad"}', values: 5+1x130}
      - {series: 'catena_master_tablets_limit{job="catena-good"}', values: 1000+0x130}
      - {series: 'catena_master_tablets_limit{job="catena-bad"}', values: 1000+0x130}
      - {series: 'catena_node_tls_certificate_expiry_timestamp_seconds{job="catena-good"}', values: 700000+0x130}
      - {series: 'catena_node_tls_certificate_expiry_timestamp_seconds{job="catena-bad"}', values: 600000+0x130}
      - {series: 'catena_s3_people_unchecked{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_s3_people_unchecked{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_s3_people_lapsing{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_s3_people_lapsing{job="catena-bad"}', values: 2+0x130}
      - {series: 'catena_s3_audit_failing{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_s3_audit_failing{job="catena-bad"}', values: 0+0x130}
      - {series: 'catena_s3_audit_lost_entries_total{job="catena-good"}', values: 5+0x130}
      - {series: 'catena_s3_audit_lost_entries_total{job="catena-bad"}', values: 5+1x130}
      - {series: 'catena_s3_audit_webhook_failing{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_s3_audit_webhook_failing{job="catena-bad", instance="away"}', values: 1+0x130}
      - {series: 'catena_s3_audit_webhook_lost_records_total{job="catena-good"}', values: 5+0x130}
      - {series: 'catena_s3_audit_webhook_lost_records_total{job="catena-bad", instance="gap"}', values: 5+1x130}
      - {series: 'catena_node_kms_unavailable{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_node_kms_unavailable{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_node_kms_key_file_missing{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_node_kms_key_file_missing{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_node_kms_token_ending{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_node_kms_token_ending{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_s3_events_dropped{job="catena-good", target="hook:webhook"}', values: 0+0x130}
      - {series: 'catena_s3_events_dropped{job="catena-bad", target="hook:webhook"}', values: 1+0x130}
      - {series: 'catena_s3_events_backlog_lacks_space{job="catena-good", target="hook:webhook"}', values: 0+0x130}
      - {series: 'catena_s3_events_backlog_lacks_space{job="catena-bad", target="hook:webhook"}', values: 1+0x130}
      - {series: 'catena_s3_events_backlog_fill_ratio{job="catena-good", target="hook:webhook"}', values: 0.2+0x130}
      - {series: 'catena_s3_events_backlog_fill_ratio{job="catena-bad", target="hook:webhook"}', values: 0.8+0x130}
      - {series: 'catena_s3_events_backlog_age_seconds{job="catena-good", target="hook:webhook"}', values: 600+0x130}
      - {series: 'catena_s3_events_backlog_age_seconds{job="catena-bad", target="hook:webhook"}', values: 0+60x130}
      - {series: 'catena_s3_events_target_failing{job="catena-good", target="hook:webhook"}', values: 0+0x127 1+0x2}
      - {series: 'catena_s3_events_target_failing{job="catena-bad", target="hook:webhook"}', values: 1+0x130}
      - {series: 'catena_s3_events_target_missing{job="catena-good", target="hook:webhook"}', values: 0+0x127 1+0x2}
      - {series: 'catena_s3_events_target_missing{job="catena-bad", target="hook:webhook"}', values: 1+0x130}
      - {series: 'catena_s3_events_set_aside{job="catena-good", target="hook:webhook"}', values: 0+0x130}
      - {series: 'catena_s3_events_set_aside{job="catena-bad", target="hook:webhook"}', values: 1+0x130}
      - {series: 'catena_s3_replication_failing{job="catena-good", bucket="photos"}', values: 0+0x127 1+0x2}
      - {series: 'catena_s3_replication_failing{job="catena-bad", bucket="photos"}', values: 1+0x130}
      - {series: 'catena_s3_replication_complete_timestamp_seconds{job="catena-good", bucket="photos"}', values: 0+60x130}
      - {series: 'catena_s3_replication_complete_timestamp_seconds{job="catena-bad", bucket="photos"}', values: 0+0x130}
      - {series: 'catena_s3_site_failing{job="catena-good"}', values: 0+0x127 1+0x2}
      - {series: 'catena_s3_site_failing{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_s3_site_needs_pairing{job="catena-good"}', values: 0+0x127 1+0x2}
      - {series: 'catena_s3_site_needs_pairing{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_s3_site_copy_unreadable{job="catena-good"}', values: 0+0x127 1+0x2}
      - {series: 'catena_s3_site_copy_unreadable{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_s3_site_switching{job="catena-good"}', values: 0+0x124 1+0x5}
      - {series: 'catena_s3_site_switching{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_s3_standby{job="catena-good"}', values: 1+0x130}
      - {series: 'catena_s3_standby{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_s3_standby_contact_timestamp_seconds{job="catena-good"}', values: 0+60x130}
      - {series: 'catena_s3_standby_contact_timestamp_seconds{job="catena-bad"}', values: 60+0x130}
      - {series: 'catena_s3_standby_complete_timestamp_seconds{job="catena-good"}', values: 0+60x130}
      - {series: 'catena_s3_standby_complete_timestamp_seconds{job="catena-bad"}', values: 60+0x130}
      - {series: 'catena_s3_replication_paused{job="catena-good", bucket="logs"}', values: 0+0x100 1+0x29}
      - {series: 'catena_s3_replication_paused{job="catena-bad", bucket="logs"}', values: 1+0x130}
      - {series: 'catena_s3_provision_incomplete{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_s3_provision_incomplete{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_node_file_descriptor_waits_total{job="catena-good"}', values: 5+0x130}
      - {series: 'catena_node_file_descriptor_waits_total{job="catena-bad"}', values: 5+1x130}
      - {series: 'catena_node_log_lines_dropped_total{job="catena-good"}', values: 5+0x130}
      - {series: 'catena_node_log_lines_dropped_total{job="catena-bad"}', values: 5+1x130}
      - {series: 'catena_master_leader{job="catena-good"}', values: 1+0x130}
      - {series: 'catena_master_leader{job="catena-bad"}', values: 0+0x130}
      - {series: 'catena_master_nodes_absent{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_master_nodes_absent{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_master_chains_sharing_host{job="catena-good"}', values: 0+0x130}
      - {series: 'catena_master_chains_sharing_host{job="catena-bad"}', values: 1+0x130}
      - {series: 'catena_master_storage_hosts{job="catena-good"}', values: 3+0x130}
      - {series: 'catena_master_storage_hosts{job="catena-bad"}', values: 0+0x130}
      - {series: 'catena_node_transport_failures_total{job="catena-good", reason="dial"}', values: 0+0x126 1+0x4}
      - {series: 'catena_node_transport_failures_total{job="catena-bad", reason="dial"}', values: 0+1x130}
      - {series: 'catena_node_transport_dropped_total{job="catena-good", reason="queue_full"}', values: 5+0x130}
      - {series: 'catena_node_transport_dropped_total{job="catena-bad", reason="queue_full"}', values: 5+1x130}
      - {series: 'catena_node_certificate_expiry_timestamp_seconds{job="catena-good"}', values: 2700000+0x130}
      - {series: 'catena_node_certificate_expiry_timestamp_seconds{job="catena-bad"}', values: 2500000+0x130}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 130m
        exp_samples:
          - {labels: '{alertname="CatenaDown", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaRequestsFail", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaDownloadsAborted", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaChainsUnwritable", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaDisksHang", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaSplitStalled", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaIdentitiesStale", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaOverloaded", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaDiskFailed", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaSingleCopy", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaBacklogMissed", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaBelowFactor", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaVotersMissing", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaVotersShareDisk", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaGroupsDegraded", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaGroupsUnreadable", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaGroupsCrowded", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaDiskSlow", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaDiskDamagesData", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaDamagedReads", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaDamageNotRepaired", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaDataMissing", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaScrubProblems", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaMalformedRows", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaIdentitiesDamaged", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaDiskNearlyFull", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaChainsFull", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaMasterDiskFull", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaQuotaExceeded", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaExpiryLate", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaExpiryFails", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaTabletsNearLimit", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaEventsDropped", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaEventBacklogNearlyFull", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaEventBacklogFills", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaEventBacklogLacksSpace", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaEventsLate", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaEventTargetFails", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaEventTargetMissing", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaEventsSetAside", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaReplicationFails", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaReplicationBehind", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaReplicationPaused", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaStandbyUnreached", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaStandbyLost", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaStandbyUnreadable", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaSiteReadOnly", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaSourceSilent", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaStandbyBehind", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaTLSCertificateExpires", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaPeopleUnchecked", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaKeysLapse", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaAuditLogFails", job="catena-bad"}', value: 3}
          - {labels: '{alertname="CatenaEncryptionKeyUnavailable", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaKeyFileMissing", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaVaultTokenExpires", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaProvisioningIncomplete", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaFileDescriptorsLow", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaLogLinesDropped", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaNoLeader", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaNodesAbsent", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaChainsShareHost", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaTooFewHosts", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaPeerUnreachable", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaLinkSlow", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaNodeCertificateExpires", job="catena-bad"}', value: 1}

  - name: a single server with three disks is quiet, also during a short repair
    interval: 1m
    input_series:
      - {series: 'up{job="catena-good"}', values: 1+0x30}
      - {series: 'catena_master_leader{job="catena-good"}', values: 1+0x30}
      - {series: 'catena_master_factor{job="catena-good"}', values: 3+0x30}
      - {series: 'catena_master_storage_hosts{job="catena-good"}', values: 1+0x30}
      - {series: 'catena_master_chains_below_factor{job="catena-good"}', values: 0+0x19 8+0x10}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30m
        exp_samples: []

  - name: an alert names its disk, and a missing job is noticed
    interval: 1m
    input_series:
      - {series: 'catena_store_failed{instance="h1:9001", store="01ab0000"}', values: 0 1 1}
    alert_rule_test:
      - alertname: CatenaDiskFailed
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: critical, instance: "h1:9001", store: 01ab0000}
            exp_annotations:
              summary: Store 01ab0000 on h1:9001 has failed.
              runbook_url: docs/reference/alerts.md#copies-or-masters-are-missing
      - alertname: CatenaDown
        eval_time: 2m
        exp_alerts:
          - exp_labels: {severity: critical}
            exp_annotations:
              summary: Prometheus cannot scrape any node.
              runbook_url: docs/reference/alerts.md#requests-fail

  - name: a site that is no standby misses no source, and a paused copy is not also behind
    interval: 1m
    input_series:
      - {series: catena_s3_standby, values: 0+0x130}
      - {series: catena_s3_standby_contact_timestamp_seconds, values: 0+0x130}
      - {series: catena_s3_standby_complete_timestamp_seconds, values: 0+0x130}
      - {series: 'catena_s3_replication_paused{bucket="logs"}', values: 1+0x130}
      - {series: 'catena_s3_replication_complete_timestamp_seconds{bucket="logs"}', values: 60+0x130}
    alert_rule_test:
      - {alertname: CatenaSourceSilent, eval_time: 2h, exp_alerts: []}
      - {alertname: CatenaStandbyBehind, eval_time: 2h, exp_alerts: []}
      - {alertname: CatenaReplicationBehind, eval_time: 2h, exp_alerts: []}

  - name: a filling backlog raises one warning for all gateways, long before events are lost
    interval: 1m
    input_series:
      - {series: 'catena_s3_events_backlog_fill_ratio{instance="h1:9001", target="hook:webhook"}', values: 0.1 0.3}
      - {series: 'catena_s3_events_backlog_fill_ratio{instance="h2:9001", target="hook:webhook"}', values: 0.1 0.29}
    alert_rule_test:
      - alertname: CatenaEventBacklogFills
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: warning, target: "hook:webhook"}
            exp_annotations:
              summary: The backlog of target hook:webhook is at 30% of its bound.
              runbook_url: docs/reference/alerts.md#events-wait-or-are-lost
      - {alertname: CatenaEventBacklogNearlyFull, eval_time: 1m, exp_alerts: []}
