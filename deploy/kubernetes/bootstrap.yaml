# Three bootstrappers. Their volumes keep their peer IDs.
apiVersion: v1
kind: Service
metadata:
  name: bootstrap
  labels: {app: p2pnode}
spec:
  # Headless: each peer has a name of its own, such as bootstrap-0.bootstrap.
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app: p2pnode, role: bootstrap}
  ports:
    - {name: tcp, port: 4101, protocol: TCP, targetPort: tcp}
    - {name: quic, port: 4101, protocol: UDP, targetPort: quic}
    - {name: metrics, port: 9100, protocol: TCP, targetPort: metrics}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: bootstrap
  labels: {app: p2pnode}
spec:
  serviceName: bootstrap
  replicas: 3
  podManagementPolicy: Parallel # nobody waits for anybody
  selector:
    matchLabels: {app: p2pnode, role: bootstrap}
  template:
    metadata:
      labels: {app: p2pnode, role: bootstrap}
      annotations: {prometheus.io/scrape: "true", prometheus.io/port: "9100"}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 60 # for requests that run, then for what is being written
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      # Over as many machines as there are.
      topologySpreadConstraints:
        - topologyKey: kubernetes.io/hostname
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app: p2pnode}
      containers:
        - name: p2pnode
          image: p2pnode
          imagePullPolicy: IfNotPresent
          args: [daemon, --network, lab, --no-mdns, --gateway, "off", --metrics, "0.0.0.0:9100", --storage-max, 9GB] # of the volume below
          envFrom: # absent at the first start, which makes the peer IDs that it lists
            - configMapRef: {name: bootstrap-addresses, optional: true}
          env: # what Go may take of the limit below: beyond it, it frees more instead of being killed
            - {name: GOMEMLIMIT, value: 400MiB}
          ports:
            - {name: tcp, containerPort: 4101, protocol: TCP}
            - {name: quic, containerPort: 4101, protocol: UDP}
            - {name: metrics, containerPort: 9100, protocol: TCP}
          # Asked over the socket in the repo, as an operator would.
          startupProbe:
            exec: {command: [p2pnode, status, --quiet]}
            periodSeconds: 5
            timeoutSeconds: 10
            failureThreshold: 60 # to look through what it keeps
          # Not /readyz: that fails on a full volume, and a full peer still serves what it has.
          readinessProbe:
            exec: {command: [p2pnode, status, --quiet, --min-peers, "1"]}
            timeoutSeconds: 10
            periodSeconds: 15
            failureThreshold: 2
          livenessProbe:
            exec: {command: [p2pnode, status, --quiet]}
            timeoutSeconds: 10
            periodSeconds: 30
            failureThreshold: 5
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
