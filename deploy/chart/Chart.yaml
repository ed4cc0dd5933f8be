apiVersion: v2
name: garant
description: Makes a software vendor's published service promises come true by themselves.
type: application
version: 0.5.0
appVersion: "0.5.0"
kubeVersion: ">=1.32.0-0"
keywords: [sla, uptime, status-page, billing]
annotations:
  licenses: Apache-2.0
