# Three clusters side by side, each with fixed partitions of one Kafka topic. docs/kubernetes.md#shards is the guide.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - shard0
  - shard1
  - shard2
