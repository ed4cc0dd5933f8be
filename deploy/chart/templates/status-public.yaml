{{- /* What visitors of the status page reach: pods that keep a copy of the pages, and can call nothing but the status
service's origin port (ADR 29). */}}
{{- $values := include "garant.statusPublicValues" . | fromJson }}
{{- $c := dict "root" . "component" "status-public" "values" $values }}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
spec:
  replicas: {{ $values.replicas }}
  revisionHistoryLimit: 5
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels:
      {{- include "garant.selector" $c | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "garant.podLabels" $c | nindent 8 }}
      {{- include "garant.podAnnotations" $c | nindent 6 }}
    spec:
      {{- include "garant.scheduling" $c | nindent 6 }}
      {{- include "garant.spread" $c | nindent 6 }}
      securityContext:
        {{- include "garant.podSecurity" . | nindent 8 }}
      containers:
        - name: status-public
          {{- include "garant.container" $c | nindent 10 }}
          args: [run, status-public, "--origin=http://{{ include "garant.fullname" . }}-status:28089"]
          env:
            - {name: GARANT_STATUS_HEALTH_HOST, value: 0.0.0.0}
            {{- include "garant.env.statusPublic" $c | nindent 12 }}
          ports:
            - {name: pages, containerPort: 28087}
            - {name: http, containerPort: 28090}
          {{- include "garant.probes" $c | nindent 10 }}
          {{- include "garant.drain" $c | nindent 10 }}
          volumeMounts:
            - {name: home, mountPath: /var/lib/garant}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: home
          emptyDir:
            sizeLimit: 1Gi
        {{- include "garant.tmpVolume" $c | nindent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "garant.name" $c }}
  labels:
    {{- include "garant.labels" $c | nindent 4 }}
spec:
  selector:
    {{- include "garant.selector" $c | nindent 4 }}
  ports:
    - {name: pages, port: 28087, targetPort: pages}
