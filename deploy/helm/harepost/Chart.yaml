apiVersion: v2
name: harepost
description: A self-hosted webhook platform, as one server or a cluster
type: application
version: 0.12.0
appVersion: "0.12.0"
kubeVersion: ">=1.27.0-0" # for ReadWriteOncePod
keywords: [webhooks]
