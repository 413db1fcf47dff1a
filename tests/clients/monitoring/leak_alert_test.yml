# For promtool test rules. A day would take too long at the interval of alerts_test.yml.
rule_files:
  - topod_alerts.yml
evaluation_interval: 5m

tests:
  # A slow leak shows against the previous day, even if it no longer grows. A daily peak does not,
  # although it grows quickly, nor does a client that has less than twice as many.
  - interval: 1m
    input_series:
      - {series: 'topod_client_connections{ensemble="leaks",instance="a",address="10.0.0.1"}', values: '150x120 150+0.25x1200 450x238'}
      - {series: 'topod_client_connections{ensemble="peaks",instance="a",address="10.0.0.1"}', values: '50x59 50+50x19 1000x19 50x1399 50+50x19 1000x19 50x20'}
      - {series: 'topod_client_connections{ensemble="grows",instance="a",address="10.0.0.1"}', values: '300x120 300+0.2x1200 540x238'}
    promql_expr_test:
      - expr: max by (alertname, ensemble) (max_over_time(ALERTS{alertstate="firing"}[110m]))
        eval_time: 26h
        exp_samples:
          - {labels: '{alertname="TopodSessionLeak",ensemble="leaks"}', value: 1}
