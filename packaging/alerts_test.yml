# promtool test rules packaging/alerts_test.yml
rule_files: [alerts.yml]
tests:
  - interval: 1m
    input_series: # orders loses its master and then all instances; stock is well
      - {series: 'interlok_ha_info{job="ha", instance="a", cluster="orders"}', values: '1x9 _x60'}
      - {series: 'interlok_ha_info{job="ha", instance="b", cluster="orders"}', values: '1x19 _x60'}
      - {series: 'interlok_ha_info{job="ha", instance="c", cluster="stock"}', values: '1x80'}
      - {series: 'interlok_ha_master{job="ha", instance="a"}', values: '1x9 _x60'}
      - {series: 'interlok_ha_master{job="ha", instance="b"}', values: '0x19 _x60'}
      - {series: 'interlok_ha_master{job="ha", instance="c"}', values: '1x80'}
      - {series: 'interlok_ha_problem{job="ha", instance="a", code="clone"}', values: '0x9 _x60'}
      - {series: 'interlok_ha_problem{job="ha", instance="b", code="clone"}', values: '1x19 _x60'}
      - {series: 'interlok_ha_problem{job="ha", instance="c", code="clone"}', values: '0x80'}
    alert_rule_test:
      - {eval_time: 8m, alertname: InterlokHaNoMaster}
      - &none
        eval_time: 18m
        alertname: InterlokHaNoMaster
        exp_alerts:
          - exp_labels: {cluster: orders, severity: critical}
            exp_annotations: {summary: 'The service of cluster orders does not run, or no instance is reached'}
      - {<<: *none, eval_time: 60m}
      - eval_time: 8m
        alertname: InterlokHaProblem
        exp_alerts:
          - exp_labels: {cluster: orders, code: clone, severity: warning}
            exp_annotations:
              summary: Cluster orders has the problem clone; interlok-ha status says more
              description: Two running instances have the same name, or use copies of the same state directory. Give each its own `failover.name`. If the names differ, remove the clone's state directory.
  - interval: 1m
    input_series: # targets with a label "cluster": mail has no master in east; shop spans both sites, and is down
      - {series: 'interlok_ha_info{job="ha", instance="a", cluster="east", exported_cluster="mail"}', values: '1x9'}
      - {series: 'interlok_ha_info{job="ha", instance="b", cluster="west", exported_cluster="mail"}', values: '1x9'}
      - {series: 'interlok_ha_info{job="ha", instance="c", cluster="east", exported_cluster="shop"}', values: '1x9'}
      - {series: 'interlok_ha_info{job="ha", instance="d", cluster="west", exported_cluster="shop"}', values: '1x9'}
      - {series: 'interlok_ha_master{job="ha", instance="a", cluster="east"}', values: '0x9'}
      - {series: 'interlok_ha_master{job="ha", instance="b", cluster="west"}', values: '1x9'}
      - {series: 'interlok_ha_master{job="ha", instance="c", cluster="east"}', values: '1x9'}
      - {series: 'interlok_ha_master_known{job="ha", instance="a", cluster="east"}', values: '0x9'}
      - {series: 'interlok_ha_master_known{job="ha", instance="d", cluster="west"}', values: '1x9'}
      - {series: 'interlok_ha_problem{job="ha", instance="a", cluster="east", code="service-down"}', values: '1x9'}
      - {series: 'interlok_ha_problem{job="ha", instance="b", cluster="west", code="service-down"}', values: '0x9'}
      - {series: 'interlok_ha_problem{job="ha", instance="c", cluster="east", code="service-down"}', values: '1x9'}
    alert_rule_test:
      - eval_time: 8m
        alertname: InterlokHaNoMaster
        exp_alerts:
          - exp_labels: {cluster: east, exported_cluster: mail, severity: critical}
            exp_annotations: {summary: 'The service of cluster mail does not run, or no instance is reached'}
      - eval_time: 8m
        alertname: InterlokHaServiceDown
        exp_alerts:
          - exp_labels: {cluster: east, exported_cluster: shop, severity: critical}
            exp_annotations: {summary: 'The service of cluster shop does not work on its master'}
    promql_expr_test:
      - eval_time: 8m
        expr: count(ALERTS{alertname="InterlokHaProblem", alertstate="firing"})
        exp_samples: [{labels: '{}', value: 2}]
  - interval: 1m
    input_series: # callers have given up on 25 orders; stock has an effect in doubt, and a harmless advice
      - {series: 'interlok_ha_info{job="ha", instance="a", cluster="shop"}', values: '1x9'}
      - {series: 'interlok_ha_info{job="ha", instance="b", cluster="stock"}', values: '1x9'}
      - {series: 'interlok_ha_half_done_messages{job="ha", instance="a", workflow="orders"}', values: '25x9'}
      - {series: 'interlok_ha_advice{job="ha", instance="a", code="in-doubt"}', values: '0x9'}
      - {series: 'interlok_ha_advice{job="ha", instance="a", code="key-unset"}', values: '1x9'}
      - {series: 'interlok_ha_advice{job="ha", instance="b", code="in-doubt"}', values: '1x9'}
    alert_rule_test:
      - {eval_time: 3m, alertname: InterlokHaHalfDone}
      - eval_time: 8m
        alertname: InterlokHaHalfDone
        exp_alerts:
          - exp_labels: {cluster: shop, workflow: orders, severity: warning}
            exp_annotations:
              summary: Nobody works on 25 half-done messages of orders in cluster shop; interlok-ha status says more
      - eval_time: 8m
        alertname: InterlokHaInDoubt
        exp_alerts:
          - exp_labels: {cluster: stock, severity: warning}
            exp_annotations:
              summary: An effect of an unfinished message in cluster stock may have happened; interlok-ha status says more
