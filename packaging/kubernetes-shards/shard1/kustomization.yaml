apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - ../consumer

namePrefix: shard1-
labels:
  - pairs: {app: shard1-orders}
    includeSelectors: true

configMapGenerator:
  - name: orders
    behavior: merge
    literals:
      - APP=shard1-orders
      - KAFKA_PARTITIONS=1,4
