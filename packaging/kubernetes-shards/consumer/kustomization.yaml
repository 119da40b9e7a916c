# What all shards have in common: the base, with examples/kafka in place of the shop.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - ../../kubernetes

images:
  - name: consumer
    newName: consumer
    newTag: "1"

configMapGenerator:
  - name: orders
    behavior: merge
    literals:
      - KAFKA_BROKERS=kafka:9092
      - KAFKA_TOPIC=orders
      - CARRIER_URL=http://carrier:8080/parcels

patches:
  - patch: |
      apiVersion: apps/v1
      kind: StatefulSet
      metadata: {name: orders}
      spec:
        template:
          spec:
            containers:
              - name: orders
                image: consumer
                args: [consumer]
                lifecycle: null # no Service has to drop the pod first
  # A consumer has no clients, and does not need the shop's partner.
  - patch: '{$patch: delete, apiVersion: v1, kind: Service, metadata: {name: orders}}'
  - patch: '{$patch: delete, apiVersion: v1, kind: Service, metadata: {name: partner}}'
  - patch: '{$patch: delete, apiVersion: apps/v1, kind: Deployment, metadata: {name: partner}}'
