# Runs every graded test on 1,000 seeds on Kubernetes, as an indexed Job with 16 shards. Its command has been run, but
# not on Kubernetes.
#
#   kubectl apply -f grade/clusters/kubernetes.yaml
#   kubectl wait --for=jsonpath='{.status.conditions[0].status}'=True job/raftlab-sweep --timeout=2h   until it ends or fails
#   grade merge sweep-*.json                             in a copy of the volume with the results
#
# Kubernetes passes each pod its index (JOB_COMPLETION_INDEX), but not the number of pods: set GRADE_SHARD_COUNT to
# the number of completions.
apiVersion: batch/v1
kind: Job
metadata:
  name: raftlab-sweep
spec:
  completionMode: Indexed
  completions: 16
  parallelism: 8
  backoffLimit: 2
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: sweep
          # Built from the Dockerfile beside this file.
          image: registry.example.org/raftlab:latest
          workingDir: /raftlab
          env:
            - name: GRADE_SHARD_COUNT
              value: "16"
          # Exit status 1 means that tests failed. The sweep itself is complete, so the pod must not be restarted.
          command:
            - /bin/sh
            - -c
            - >-
              cargo run --locked --offline -p grade -- sweep --runs 1000
              --out /results/sweep-$JOB_COMPLETION_INDEX.json || test $? -eq 1
          resources:
            requests: { cpu: "2", memory: 2Gi }
            limits: { memory: 4Gi }
          volumeMounts:
            - name: results
              mountPath: /results
      volumes:
        - name: results
          persistentVolumeClaim:
            claimName: raftlab-results
