# Each pod makes its share of the runs. One that is evicted starts again, and skips the runs that it has kept.
apiVersion: batch/v1
kind: Job
metadata:
  name: shards
spec:
  completionMode: Indexed
  completions: 8 # the N of -shard auto/N below
  parallelism: 8
  backoffLimitPerIndex: 3
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions: [{type: DisruptionTarget}]
      # A failed run is kept too, so another try would change nothing. The other shards go on.
      - action: FailIndex
        onExitCodes: {operator: In, values: [1]}
      # The arguments are wrong.
      - action: FailJob
        onExitCodes: {operator: In, values: [2]}
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: testground
          image: p2pnode-testground
          command: [sh, -c, "exec testground sweep $SWEEP -keep runs -shard auto/8"]
          workingDir: /data
          envFrom:
            - configMapRef: {name: sweep}
          # Enough for one run of 300 peers. A shard refuses to begin if a run would not fit.
          resources:
            requests: {cpu: "1", memory: 3Gi}
            limits: {memory: 3Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: runs, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: runs
          persistentVolumeClaim: {claimName: runs}
        - name: tmp
          emptyDir: {}
---
# Resume this Job when the shards have ended. It prints the table, and writes sweep.csv and sweep.svg to the volume.
apiVersion: batch/v1
kind: Job
metadata:
  name: merge
spec:
  suspend: true
  backoffLimit: 0
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: testground
          image: p2pnode-testground
          command: [sh, -c, "exec testground sweep $SWEEP -keep runs -merge -out results"]
          workingDir: /data
          envFrom:
            - configMapRef: {name: sweep}
          resources:
            requests: {cpu: 100m, memory: 512Mi}
            limits: {memory: 512Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: runs, mountPath: /data}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: runs
          persistentVolumeClaim: {claimName: runs}
        - name: tmp
          emptyDir: {}
