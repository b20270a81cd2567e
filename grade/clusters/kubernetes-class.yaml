# Grades a class on Kubernetes, as an indexed Job with 16 shards. This file is valid by the schema, but has not been run.
#
#   kubectl apply -f grade/clusters/kubernetes-class.yaml
#   kubectl wait --for=condition=complete job/raftlab-class --timeout=2h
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
          # An image that has Rust, and the workspace in /raftlab.
          image: registry.example.org/raftlab:latest
          workingDir: /raftlab
          env:
            - name: GRADE_SHARD_COUNT
              value: "16"
          command:
            - /bin/sh
            - -c
            - >-
              exec cargo run --locked --offline -p grade -- run /class/submissions/* --secret-file /class/secret
              --jobs 2 --build /build --out /class/shards/$JOB_COMPLETION_INDEX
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
