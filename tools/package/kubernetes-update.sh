#!/bin/sh
# Replaces the outdated pods of the StatefulSet in kubernetes.yaml, one at a time, and only while all other pods are ready.
# It evicts the pods, so the disruption budget also keeps it from overlapping with a drain or with a second run.
# It keeps no state: if interrupted, run it again to resume.
#
# usage: kubernetes-update.sh [--timeout SECONDS] [--no-probe] [KUBECTL_OPTION...]
#
#   --timeout SECONDS  fail if no pod could be replaced for this long (default 1800)
#   --no-probe         rely on the readiness that Kubernetes reports, without requesting /readyz through the API server
#   KUBECTL_OPTION     for example --namespace=NAME or --context=NAME
#
# Exit codes: 0 all pods are updated and ready; 1 timed out, or the objects are missing or unsafe; 64 wrong usage.
set -eu

name=quorate
selector=app.kubernetes.io/name=quorate

fail() {
  echo "kubernetes-update.sh: $2" >&2
  exit "$1"
}

timeout=1800
probe=true
remaining=$#
while [ "$remaining" -gt 0 ]; do # leaves kubectl's options in "$@"
  case $1 in
    -h | --help) exec sed -n '2,/^set /s/^# \{0,1\}//p' "$0" ;;
    --no-probe) probe=false ;;
    --timeout=*) timeout=${1#*=} ;;
    --timeout)
      [ "$remaining" -gt 1 ] || fail 64 '--timeout needs a number of seconds'
      shift
      remaining=$((remaining - 1))
      timeout=$1
      ;;
    *) set -- "$@" "$1" ;;
  esac
  shift
  remaining=$((remaining - 1))
done
case $timeout in '' | *[!0-9]*) fail 64 "--timeout needs a number of seconds, not '$timeout'" ;; esac

# Sets $reason and fails if kubectl does.
read_objects() {
  reason="kubectl cannot read the StatefulSet $name, its PodDisruptionBudget or its pods"
  fields='{.metadata.namespace},{.spec.updateStrategy.type},{.spec.replicas},{.metadata.generation},'
  fields=$fields'{.status.observedGeneration},{.status.updateRevision},{.status.availableReplicas}'
  fields=$(kubectl "$@" get statefulset "$name" --output="jsonpath=$fields") || return 1
  IFS=, read -r namespace strategy replicas generation observed revision available <<END
$fields
END
  [ "$strategy" = OnDelete ] ||
    fail 1 "the StatefulSet $name has the update strategy $strategy, so Kubernetes deletes its pods itself; change it to OnDelete"

  # Without a budget, every eviction succeeds.
  budget=$(kubectl "$@" get poddisruptionbudget "$name" --output='jsonpath={.spec.maxUnavailable}') || return 1
  [ "$budget" = 1 ] || fail 1 "the PodDisruptionBudget $name has maxUnavailable '$budget'; set it to 1"

  container='.spec.containers[?(@.name=="quorate")]'
  fields='{.metadata.name},{.metadata.uid},{.metadata.labels.controller-revision-hash},{.metadata.deletionTimestamp},'
  fields=$fields'{.status.conditions[?(@.type=="Ready")].status},'
  fields="$fields{$container.readinessProbe.httpGet.scheme},{$container.ports[?(@.name==\"admin\")].containerPort}"
  pods=$(kubectl "$@" get pods --selector="$selector" --output="jsonpath={range .items[*]}$fields{\"\\n\"}{end}")
}

# Sets $target to the next pod to replace, or to nothing if none is outdated. Sets $reason and fails if the update must wait.
choose_target() {
  reason='Kubernetes has not yet processed the changed StatefulSet'
  [ "$observed" = "$generation" ] || return 1

  count=0 target='' target_uid='' target_is_ready=true unready='' addresses=''
  while IFS=, read -r pod uid pod_revision deleted ready scheme port; do
    [ -n "$pod" ] || continue
    count=$((count + 1))
    reason="$pod is terminating"
    [ -z "$deleted" ] || return 1
    # An unready pod comes first: replacing it stops no further member, and the update may be what repairs it.
    if [ "$pod_revision" != "$revision" ] && $target_is_ready; then
      target=$pod target_uid=$uid
      [ "$ready" = True ] || target_is_ready=false
    fi
    [ "$ready" = True ] || unready="$unready $pod"
    if [ "$scheme" = HTTPS ]; then addresses="$addresses https:$pod:$port"; else addresses="$addresses http:$pod:$port"; fi
  done <<END
$pods
END
  reason="$count pods have the label $selector, and the StatefulSet has $replicas replicas"
  [ "$count" -eq "$replicas" ] || return 1
  for pod in $unready; do
    reason="$pod is not ready"
    [ "$pod" = "$target" ] || return 1
  done
  reason='a pod has been ready for less than minReadySeconds'
  if $target_is_ready; then needed=$replicas; else needed=$((replicas - 1)); fi
  [ "${available:-0}" -ge "$needed" ]
}

# Kubernetes reports a pod as ready for some seconds after it hangs, and for most of a minute after its host fails.
probe_others() {
  $probe || return 0
  for address in $addresses; do
    case $address in *:"$target":*) continue ;; esac
    if ! reply=$(kubectl "$@" --request-timeout=5s get --raw "/api/v1/namespaces/$namespace/pods/$address/proxy/readyz" 2>&1); then
      reason="/readyz of $address failed (use --no-probe if the API server cannot reach pods): $reply"
      return 1
    fi
  done
}

# The precondition protects a pod that has replaced the target meanwhile.
evict_target() {
  reply=$(kubectl "$@" create --raw "/api/v1/namespaces/$namespace/pods/$target/eviction" --filename=- 2>&1 <<END
{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "$target"},
 "deleteOptions": {"preconditions": {"uid": "$target_uid"}}}
END
  ) && return 0
  reason="the eviction of $target failed: $reply"
  return 1
}

# A wrong namespace fails at once. Later failures of kubectl are retried.
read_objects "$@" || fail 1 "$reason"
since=$(date +%s)
reported=''
while :; do
  if read_objects "$@" && choose_target && probe_others "$@"; then
    [ -n "$target" ] || break
    if evict_target "$@"; then
      echo "evicted $target"
      since=$(date +%s)
      continue
    fi
  fi
  [ $(($(date +%s) - since)) -lt "$timeout" ] || fail 1 "no progress for $timeout seconds: $reason; run the command again to resume"
  [ "$reason" = "$reported" ] || echo "waiting: $reason"
  reported=$reason
  sleep 2
done
echo "all $replicas pods are ready and have revision $revision"
