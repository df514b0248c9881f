# Runs a simulation suite as an indexed Job with one pod per shard. A second Job waits for all reports and merges them.
#
# It needs an image whose working directory is this checkout, built with tools/dev build sim/quorate-sim, and a volume
# that all pods can write (ReadWriteMany). Fill in the image, the first seed and the scenarios:
#
#   sed -e "s|IMAGE|registry/quorate:$(git rev-parse HEAD)|" -e "s|FIRST_SEED_VALUE|$(tools/ci/seed_of_commit.sh)|" \
#     -e "s|SCENARIO_PATHS|scenarios/smoke|" tools/ci/kubernetes-indexed-job.yaml | kubectl create -f -
#
# For a nightly run, use $(tools/ci/seed_of_commit.sh --fresh) and "scenarios/smoke scenarios/nightly". The seed appears in
# all object names and pod logs. The Job quorate-merge-SEED gives the verdict; the volume then holds suite-SEED/ with
# report.json, report.xml (JUnit), report.txt and out-*/, with a report.html for each kind of failure.
# To change the number of shards, set completions, parallelism and SHARDS.
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate-suite-FIRST_SEED_VALUE
data:
  SHARDS: "8"
  SEEDS: "100000"
  FIRST_SEED: "FIRST_SEED_VALUE"
  SCENARIOS: SCENARIO_PATHS
  FOLDER: /results/suite-FIRST_SEED_VALUE
  JOBS: "4"
---
apiVersion: batch/v1
kind: Job
metadata:
  name: quorate-shards-FIRST_SEED_VALUE
spec:
  ttlSecondsAfterFinished: 604800
  completionMode: Indexed
  completions: 8
  parallelism: 8
  backoffLimit: 8 # for evicted pods; a shard that finds a failure exits with 0
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: shard
          image: IMAGE
          envFrom:
            - configMapRef: { name: quorate-suite-FIRST_SEED_VALUE }
          command: [sh, -c]
          args:
            - exec tools/ci/shard.sh "$JOB_COMPLETION_INDEX" "$SHARDS" "$SEEDS" "$FIRST_SEED" "$FOLDER" $SCENARIOS
          resources:
            requests: { cpu: "4", memory: 2Gi }
            limits: { cpu: "4", memory: 2Gi }
          volumeMounts:
            - { name: results, mountPath: /results }
      volumes:
        - name: results
          persistentVolumeClaim: { claimName: quorate-results }
---
apiVersion: batch/v1
kind: Job
metadata:
  name: quorate-merge-FIRST_SEED_VALUE
spec:
  ttlSecondsAfterFinished: 604800
  backoffLimit: 0
  activeDeadlineSeconds: 7200 # stop waiting for missing shards
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: merge
          image: IMAGE
          envFrom:
            - configMapRef: { name: quorate-suite-FIRST_SEED_VALUE }
          command: [sh, -c]
          args:
            - |
              until [ "$(ls "$FOLDER" 2>/dev/null | grep -c '^shard-[0-9]*\.json$')" -ge "$SHARDS" ]; do sleep 5; done
              exec tools/ci/merge.sh "$FOLDER"
          volumeMounts:
            - { name: results, mountPath: /results }
      volumes:
        - name: results
          persistentVolumeClaim: { claimName: quorate-results }
