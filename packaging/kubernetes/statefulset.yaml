apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: orders
spec:
  serviceName: orders-peers
  # One pod alone never becomes ready, so all have to start together. Kubernetes cannot change this field later.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app: orders}
  template:
    metadata:
      labels: {app: orders}
    spec:
      # This covers the pause of preStop, twice failover.workload.stop.timeout, and 8 s to pass a vote on.
      terminationGracePeriodSeconds: 40
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      # A node with two of three votes would stop the service when it fails.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app: orders}
        # So would a zone. This is only a preference, because not all nodes have a zone.
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: orders}
      containers:
        - name: orders
          image: shop
          command: [interlok-ha, run, --]
          args: [uvicorn, "shop:app", --host, 0.0.0.0, --port, "8000"]
          ports:
            - {name: http, containerPort: 8000}
            - {name: admin, containerPort: 8710}
          envFrom:
            - configMapRef: {name: orders}
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: INTERLOK_HA_FAILOVER_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            # Alerts and dashboards tell clusters apart by this name, so it includes the namespace.
            - {name: INTERLOK_HA_FAILOVER_CLUSTER, value: $(APP).$(NAMESPACE)}
            # With an id, pods that have lost their volumes found no second cluster while another peer exists.
            - {name: INTERLOK_HA_FAILOVER_CLUSTER_ID, value: $(APP)}
            # The name of the headless Service resolves to all pods.
            - {name: INTERLOK_HA_FAILOVER_PEERS, value: $(APP)-peers}
            - {name: INTERLOK_HA_FAILOVER_KEY_FILE, value: /etc/interlok-ha/key}
            # The instance refuses a folder that all users can write, and the top folder of many volumes is one.
            - {name: INTERLOK_HA_FAILOVER_STATE_DIR, value: /state/interlok-ha}
            - {name: INTERLOK_HA_FAILOVER_CACHE_BIND, value: ":2711"}
            - {name: INTERLOK_HA_FAILOVER_ADMIN_LISTEN, value: ":8710"}
            - {name: XDG_RUNTIME_DIR, value: /tmp} # the instance's socket goes here
            - name: WEBHOOK_SECRET # only the example needs this
              valueFrom: {secretKeyRef: {name: orders, key: webhook, optional: true}}
          securityContext:
            readOnlyRootFilesystem: true
            allowPrivilegeEscalation: false
            capabilities: {drop: [ALL]}
          # The cache may use a quarter of the memory limit. A limit on the processor would delay heartbeats.
          resources:
            requests: {cpu: 100m, memory: 512Mi}
            limits: {memory: 512Mi}
          livenessProbe:
            httpGet: {path: /healthz, port: admin}
            timeoutSeconds: 5
            failureThreshold: 6
          # A pod is ready if it works as master or could take over. Do not probe /master, because updates and drains
          # would then wait for ever for the slaves.
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
            timeoutSeconds: 2
          lifecycle:
            preStop:
              sleep: {seconds: 5} # the pod answers requests until the Service has dropped it
          volumeMounts:
            - {name: state, mountPath: /state}
            - {name: key, mountPath: /etc/interlok-ha, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: key
          secret:
            secretName: orders
            defaultMode: 0440 # the instance refuses a key that all users can read
            items: [{key: key, path: key}]
        - {name: tmp, emptyDir: {}}
  volumeClaimTemplates:
    - metadata:
        name: state
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
