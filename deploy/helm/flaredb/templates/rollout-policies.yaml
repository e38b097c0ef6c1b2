{{- /*
A rolling update of a Parallel StatefulSet deletes the last outdated pod even while an earlier pod is down, and ignores
the disruption budget. These policies make the API server reject that deletion. The controller retries it.

OrderedReady is no alternative: it creates no pod while an earlier one is not ready, and no node is ready without a
quorum. The feature gate MaxUnavailableStatefulSet is off in most releases of Kubernetes.

A policy reads one object, and neither suffices. The StatefulSet counts a terminating pod as available. The budget
ignores minReadySeconds, and counts a surplus pod in place of one that is down. Scaling to zero is meant to stop all pods.
*/}}
{{- if include "flaredb.hasRolloutPolicies" . }}
{{- range list
  (dict "apiVersion" "policy/v1" "kind" "PodDisruptionBudget"
    "rule" "params.status.?disruptionsAllowed.orValue(0) > 0 || params.status.?expectedPods.orValue(1) == 0")
  (dict "apiVersion" "apps/v1" "kind" "StatefulSet"
    "rule" "params.status.?availableReplicas.orValue(0) >= params.status.?replicas.orValue(0) || params.spec.replicas == 0")
}}
{{- $name := include "flaredb.rolloutPolicy" (list $ .kind) }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ $name }}
  labels: {{- include "flaredb.labels" (list $ "rollout") | nindent 4 }}
  annotations:
    # After the last policy of a paramKind is deleted, the API server never refreshes its cache of that kind. The
    # policies of a later installation would then read stale objects.
    helm.sh/resource-policy: keep
spec:
  paramKind:
    apiVersion: {{ .apiVersion }}
    kind: {{ .kind }}
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        resources: [pods]
        operations: [DELETE]
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ quote $.Release.Namespace }}
    objectSelector:
      matchLabels: {{- include "flaredb.labels" (list $ "node") | nindent 8 }}
  matchConditions:
    # The controller's user name depends on the installation. Unlike the controller, kubectl and the garbage collector
    # send a propagation policy.
    - name: is-from-the-controller
      expression: "!has(request.options.propagationPolicy)"
    # Preemption and taints mark a pod as a DisruptionTarget before they delete it.
    - name: pod-is-serving
      expression: >-
        !has(oldObject.metadata.deletionTimestamp) && oldObject.status.phase == 'Running'
        && oldObject.status.?conditions.orValue([]).exists(c, c.type == 'Ready' && c.status == 'True')
        && !oldObject.status.conditions.exists(c, c.type == 'DisruptionTarget' && c.status == 'True')
  validations:
    - expression: {{ quote .rule }}
      reason: Forbidden
      message: >-
        another FlareDB pod is not ready, so stopping this one could lose the quorum; to restart the pod that is not
        ready with the current values, delete it with kubectl
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ $name }}
  labels: {{- include "flaredb.labels" (list $ "rollout") | nindent 4 }}
  annotations:
    helm.sh/resource-policy: keep
spec:
  policyName: {{ $name }}
  validationActions: [Deny]
  paramRef:
    name: {{ include "flaredb.name" $ }}
    namespace: {{ quote $.Release.Namespace }}
    parameterNotFoundAction: Allow
{{- end }}
{{- end }}
