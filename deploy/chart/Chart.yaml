apiVersion: v2
name: garant
description: Makes a software vendor's published service promises come true by themselves.
type: application
# Helm needs SemVer, so Python's 1.2.3.dev0 is 1.2.3-dev.0 here. appVersion is the images' tag, and is spelled as in Python.
version: 0.7.0-dev.0
appVersion: "0.7.0.dev0"
kubeVersion: ">=1.32.0-0"
keywords: [sla, uptime, status-page, billing]
annotations:
  licenses: Apache-2.0
