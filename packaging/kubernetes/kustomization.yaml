# A cluster of interlok-ha that runs examples/fastapi. docs/kubernetes.md is its guide.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - statefulset.yaml
  - services.yaml
  - disruption-budget.yaml
  - partner.yaml # only the example needs this

images:
  - name: shop
    newName: shop
    newTag: "1"

replicas:
  - name: orders
    count: 3

# These are variables of each pod. A change restarts the pods, one at a time.
configMapGenerator:
  - name: orders
    literals:
      - APP=orders # the name of the StatefulSet, which an overlay with a namePrefix has to change
      - INTERLOK_HA_FAILOVER_QUORUM=2
      - INTERLOK_HA_FAILOVER_WORKLOAD_STANDBY=warm # every pod runs the service, so a broken release is noticed at once
      - PARTNER_URL=http://partner:8001
