apiVersion: v2
name: flaredb
description: A FlareDB cluster with TLS, the etcd API and scheduled backups
type: application
version: 0.1.0-SNAPSHOT
appVersion: 0.1.0-SNAPSHOT
# CronJob time zones are stable since 1.27.
kubeVersion: ">=1.27.0-0"
