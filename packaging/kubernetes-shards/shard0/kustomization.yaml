apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - ../consumer

namePrefix: shard0-
labels:
  - pairs: {app: shard0-orders}
    includeSelectors: true

configMapGenerator:
  - name: orders
    behavior: merge
    literals:
      - APP=shard0-orders
      - KAFKA_PARTITIONS=0,3
