apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - ../consumer

namePrefix: shard2-
labels:
  - pairs: {app: shard2-orders}
    includeSelectors: true

configMapGenerator:
  - name: orders
    behavior: merge
    literals:
      - APP=shard2-orders
      - KAFKA_PARTITIONS=2,5
