apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: every
spec:
  template:
    spec:
      containers:
        - name: p2pnode
          env:
            # On loopback, so that only this pod reaches it. ipfs-cluster looks there by default.
            - {name: P2PNODE_KUBO_API, value: "127.0.0.1:5001"}
        - name: ipfs-cluster
          image: ipfs/ipfs-cluster:v1.1.6
          envFrom:
            - configMapRef: {name: cluster-addresses, optional: true}
          env:
            - name: CLUSTER_SECRET
              valueFrom:
                secretKeyRef: {name: cluster-secret, key: secret}
            - {name: CLUSTER_REPLICATIONFACTORMIN, value: "2"}
            - {name: CLUSTER_REPLICATIONFACTORMAX, value: "2"}
            - {name: CLUSTER_DISABLEREPINNING, value: "false"} # copy again what a lost member had
            - {name: CLUSTER_MDNSINTERVAL, value: 0s} # pod networks carry no multicast
            - {name: HOME, value: /data/ipfs-cluster} # the pod's user is not in the image
            - {name: GOMEMLIMIT, value: 800MiB}
          ports:
            - {name: cluster, containerPort: 9096, protocol: TCP}
          # Its REST API is on loopback too.
          startupProbe:
            exec: {command: [ipfs-cluster-ctl, id]}
            periodSeconds: 5
            timeoutSeconds: 10
            failureThreshold: 60
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 1024Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          # A folder of the peer's volume: the claims of a running StatefulSet cannot change, and a member that
          # outlived the blocks would still count as their holder. The peer's repo and keys are not visible here.
          volumeMounts:
            - {name: data, subPath: ipfs-cluster, mountPath: /data/ipfs-cluster}
