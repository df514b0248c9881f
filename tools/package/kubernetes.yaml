# A three-node cluster on Kubernetes. docs/operate/kubernetes.md explains how to create the Secret and found the cluster.
apiVersion: v1
kind: ConfigMap
metadata:
  name: quorate
data:
  # Each pod finds its node ID here. A pod that loses its volume needs a new ID in both lists.
  QUORATE_MEMBERS: 1=quorate-0.quorate:7100,2=quorate-1.quorate:7100,3=quorate-2.quorate:7100
  QUORATE_CLIENT_ADDRESSES: 1=quorate-0.quorate:7001,2=quorate-1.quorate:7001,3=quorate-2.quorate:7001
  QUORATE_DATA: /var/lib/quorate/data
  QUORATE_PEER_LISTEN: 0.0.0.0:7100
  QUORATE_CLIENT_LISTEN: 0.0.0.0:7001
  # For clients of Redis Sentinel (docs/use/failover.md).
  # QUORATE_SENTINEL_LISTEN: 0.0.0.0:26379
  QUORATE_ADMIN_LISTEN: 0.0.0.0:7201
  QUORATE_GRPC_LISTEN: 0.0.0.0:7301
  # For etcd's clients, on the gRPC port (docs/use/etcd.md).
  # QUORATE_ETCD_NAMESPACE: etcd
  QUORATE_PEER_SECRET_FILE: /run/quorate/peer.secret
  QUORATE_USERS_FILE: /run/quorate/users.json
---
# The members' DNS names. They must resolve before a pod is ready, because it needs its peers to become ready.
apiVersion: v1
kind: Service
metadata:
  name: quorate
  labels: {app.kubernetes.io/name: quorate}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: quorate}
  ports:
    - {name: peer, port: 7100}
    - {name: admin, port: 7201}
---
# For clients: the pods that are ready.
apiVersion: v1
kind: Service
metadata:
  name: quorate-client
  labels: {app.kubernetes.io/name: quorate}
spec:
  selector: {app.kubernetes.io/name: quorate}
  ports:
    - {name: client, port: 7001}
    - {name: grpc, port: 7301}
---
# For clients that use only eventual namespaces: all pods, because none is ready without a quorum. A pod has one readiness
# probe, so this Service cannot go by /readyz/eventual; a load balancer in front of it can.
apiVersion: v1
kind: Service
metadata:
  name: quorate-eventual
  labels: {app.kubernetes.io/name: quorate}
spec:
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: quorate}
  ports:
    - {name: client, port: 7001}
    - {name: grpc, port: 7301}
---
# Limits drains and kubernetes-update.sh together to one unavailable pod.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: quorate
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: quorate}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: quorate
spec:
  serviceName: quorate
  replicas: 3
  # No pod is ready without a quorum, so they must start together.
  podManagementPolicy: Parallel
  # After changing the pod template, run kubernetes-update.sh. Do not use RollingUpdate: it ignores the disruption budget,
  # and with Parallel it deletes a pod although one with a lower ordinal is unready, which loses the quorum.
  updateStrategy: {type: OnDelete}
  minReadySeconds: 5
  selector:
    matchLabels: {app.kubernetes.io/name: quorate}
  template:
    metadata:
      labels: {app.kubernetes.io/name: quorate}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 10001
        runAsGroup: 10001
        fsGroup: 10001
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: quorate}
      # A preference, because DoNotSchedule would place no pod on hosts without this label. Use that if all hosts have it.
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: quorate}
      containers:
        - name: quorate
          image: quorate:local  # built from tools/package/Containerfile; replace with your registry and tag
          command:
            - /bin/sh
            - -ec
            - |
              QUORATE_NODE=$(echo "$QUORATE_MEMBERS" | tr , '\n' | sed -n "s/=$POD_NAME[.].*//p")
              export QUORATE_NODE="${QUORATE_NODE:?QUORATE_MEMBERS does not list this pod}"
              # An empty volume is initialized only on request: a member that has lost its data must not vote again.
              if [ ! -d "$QUORATE_DATA/log" ]; then
                case "${BOOTSTRAP-}" in init | join) quorate-node "$BOOTSTRAP" ;; esac
              fi
              # The kubelet delays repeated restarts by up to five minutes. After a fault that may pass (69, 74), restart here.
              node= stops=
              trap 'stops=1; kill -TERM $node 2>/dev/null || true' TERM INT
              trap 'kill -HUP $node 2>/dev/null || true' HUP
              until [ "$stops" ]; do
                quorate-node run &
                node=$!
                # A signal ends a wait early.
                while code=0; wait $node || code=$?; [ $code -gt 128 ] && kill -0 $node 2>/dev/null; do :; done
                case $code in 69 | 74) sleep 1 ;; *) break ;; esac
              done
              exit $code
          envFrom:
            - configMapRef: {name: quorate}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef: {fieldPath: metadata.name}
            - name: BOOTSTRAP
              valueFrom:
                configMapKeyRef: {name: quorate-bootstrap, key: mode, optional: true}
          ports:
            - {name: client, containerPort: 7001}
            - {name: peer, containerPort: 7100}
            - {name: admin, containerPort: 7201}
            - {name: grpc, containerPort: 7301}
          # Reading a large log can take minutes.
          startupProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 2
            failureThreshold: 900
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 3
          resources:
            requests: {cpu: "1", memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/quorate}
            - {name: secrets, mountPath: /run/quorate, readOnly: true}
      volumes:
        - name: secrets
          secret: {secretName: quorate, defaultMode: 288}  # 0440
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 20Gi}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: quorate-backups
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 100Gi}
---
# A daily backup. Its pods have another name label than the members, so that no Service or budget selects them.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: quorate-backup
spec:
  schedule: "17 3 * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A job that cannot start would otherwise block all later ones.
      activeDeadlineSeconds: 21600
      template:
        metadata:
          labels: {app.kubernetes.io/name: quorate-backup}
        spec:
          restartPolicy: Never
          automountServiceAccountToken: false
          securityContext:
            runAsNonRoot: true
            runAsUser: 10001
            runAsGroup: 10001
            fsGroup: 10001
            fsGroupChangePolicy: OnRootMismatch
            seccompProfile: {type: RuntimeDefault}
          containers:
            - name: backup
              image: quorate:local  # as above
              command:
                - /bin/sh
                - -ec
                - |
                  cd /var/lib/quorate-backups
                  file=`date -u +%Y%m%dT%H%M%SZ`.backup
                  rm -f -- unverified unverified.partial-*
                  until output=`quorate backup unverified --user admin --password-file /run/quorate/admin.password 2>&1`; do
                    echo "$output" >&2
                    # On a full volume, delete the oldest backup and try again, but keep the latest one.
                    echo "$output" | grep -Eq 'No space left on device|Disk quota exceeded'
                    oldest=`ls -r -- *.backup | tail -n +2 | tail -n 1`
                    test -n "$oldest"
                    rm -v -- "$oldest"
                  done
                  quorate backup --verify unverified
                  mv unverified "$file"
                  ls -r -- *.backup | tail -n +"$KEEP" | tail -n +2 | xargs -r rm --
              env:
                - {name: KEEP, value: "7"}
                - {name: QUORATE_AT, value: "quorate-0.quorate:7001,quorate-1.quorate:7001,quorate-2.quorate:7001"}
              resources:
                requests: {cpu: 100m, memory: 128Mi}
                limits: {memory: 512Mi}
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities: {drop: [ALL]}
              volumeMounts:
                - {name: backups, mountPath: /var/lib/quorate-backups}
                - {name: secrets, mountPath: /run/quorate, readOnly: true}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: quorate-backups}
            - name: secrets
              secret: {secretName: quorate-backup, defaultMode: 288}  # 0440
