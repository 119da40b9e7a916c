# The instances find each other by this name.
apiVersion: v1
kind: Service
metadata:
  name: orders-peers
spec:
  clusterIP: None
  publishNotReadyAddresses: true # no pod is ready until the instances have found each other
  selector: {app: orders}
  ports:
    - {name: admin, port: 8710, targetPort: admin}
---
# Clients use this name. Every pod accepts requests, and passes them on to the master.
apiVersion: v1
kind: Service
metadata:
  name: orders
spec:
  selector: {app: orders}
  ports:
    - {name: http, port: 80, targetPort: http}
