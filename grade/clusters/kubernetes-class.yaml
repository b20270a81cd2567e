# Grades a class on Kubernetes, as an indexed Job with 16 shards. Its command has been run, but not on Kubernetes.
#
#   kubectl apply -f grade/clusters/kubernetes-class.yaml
#   kubectl wait --for=jsonpath='{.status.conditions[0].status}'=True job/raftlab-class --timeout=2h   until it ends or fails
#   grade merge shards/* --out graded                    in a copy of the volume
#
# The volume has the folder `submissions` and the file `secret`, which only root may read. A pod that is replaced resumes
# where the old one stopped. Pods usually may not create namespaces, so deny them the network with a NetworkPolicy.
apiVersion: batch/v1
kind: Job
metadata:
  name: raftlab-class
spec:
  completionMode: Indexed
  completions: 16
  parallelism: 8
  backoffLimitPerIndex: 2
  template:
    spec:
      restartPolicy: Never
      automountServiceAccountToken: false
      containers:
        - name: grade
          # Built from the Dockerfile beside this file.
          image: registry.example.org/raftlab:latest
          workingDir: /raftlab
          env:
            - name: GRADE_SHARD_COUNT
              value: "16"
          # Exit status 1 means that a submission needs staff. The shard is complete, and `grade merge` reports it.
          command:
            - /bin/sh
            - -c
            - >-
              cargo run --locked --offline -p grade -- run /class/submissions/* --secret-file /class/secret
              --jobs 2 --build /build --out /class/shards/$JOB_COMPLETION_INDEX || test $? -eq 1
          resources:
            requests: { cpu: "2", memory: 3Gi }
            limits: { memory: 4Gi }
          volumeMounts:
            - name: class
              mountPath: /class
      volumes:
        - name: class
          persistentVolumeClaim:
            claimName: raftlab-class
