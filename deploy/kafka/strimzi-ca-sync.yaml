# Keeps Strimzi's authority in Garant's namespace up to date, with the External Secrets operator
# (docs/operations/kafka.md). Replace the namespaces `kafka` and `garant` if yours differ.
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: garant-strimzi-sync, namespace: garant}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: garant-strimzi-sync, namespace: kafka}
rules:
# By name, because this namespace also has the authority's private key.
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [garant-cluster-ca-cert]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: garant-strimzi-sync, namespace: kafka}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: garant-strimzi-sync}
subjects:
- {kind: ServiceAccount, name: garant-strimzi-sync, namespace: garant}
---
apiVersion: external-secrets.io/v1
kind: SecretStore
metadata: {name: garant-strimzi, namespace: garant}
spec:
  provider:
    kubernetes:
      remoteNamespace: kafka
      server:
        caProvider: {type: ConfigMap, name: kube-root-ca.crt, key: ca.crt}
      auth:
        serviceAccount: {name: garant-strimzi-sync}
---
apiVersion: external-secrets.io/v1
kind: ExternalSecret
metadata: {name: garant-cluster-ca-cert, namespace: garant}
spec:
  refreshInterval: 1m
  secretStoreRef: {kind: SecretStore, name: garant-strimzi}
  target: {name: garant-cluster-ca-cert}
  data:
  - secretKey: ca.crt
    remoteRef: {key: garant-cluster-ca-cert, property: ca.crt}
