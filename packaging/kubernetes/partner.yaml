# This stands in for the bank and the carrier of examples/fastapi.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: partner
spec:
  selector:
    matchLabels: {app: partner}
  template:
    metadata:
      labels: {app: partner}
    spec:
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: partner
          image: shop
          command: [uvicorn, "partner:app", --host, 0.0.0.0, --port, "8001"]
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          readinessProbe:
            tcpSocket: {port: 8001}
            periodSeconds: 2
---
apiVersion: v1
kind: Service
metadata:
  name: partner
spec:
  selector: {app: partner}
  ports:
    - {name: http, port: 8001}
