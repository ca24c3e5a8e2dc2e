# The alerts that take days need a longer step.
rule_files: [alerts.yml]
evaluation_interval: 1d
tests:
  - interval: 1d
    input_series:
      - {series: 'up{job="catena-good"}', values: 1+0x30}
      - {series: 'catena_master_leader{job="catena-good"}', values: 1+0x30}
      - {series: 'catena_store_scrub_verified_timestamp_seconds{job="catena-good"}', values: 0+0x14 1200000+0x15}
      - {series: 'catena_store_scrub_verified_timestamp_seconds{job="catena-bad", store="old"}', values: 1+0x30}
      - {series: 'catena_store_scrub_verified_timestamp_seconds{job="catena-bad", store="new"}', values: 0+0x30}
      - {series: 'catena_store_scrub_verified_timestamp_seconds{job="catena-good", store="hdd"}', values: 1+0x30}
      - {series: 'catena_store_scrub_interval_seconds{job="catena-good", store="hdd"}', values: 2160000+0x30}
      - {series: 'catena_store_scrub_interval_seconds{job="catena-bad", store="old"}', values: 1209600+0x30}
      - {series: 'catena_master_moves_stopped{job="catena-bad"}', values: 1+0x30}
    promql_expr_test:
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 0d
        exp_samples: []
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 14d
        exp_samples:
          - {labels: '{alertname="CatenaMovesStopped", job="catena-bad"}', value: 1}
      - expr: count by (alertname, job) (ALERTS{alertstate="firing"})
        eval_time: 30d
        exp_samples:
          - {labels: '{alertname="CatenaMovesStopped", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaScrubLate", job="catena-bad"}', value: 1}
          - {labels: '{alertname="CatenaFirstScrubLate", job="catena-bad"}', value: 1}
