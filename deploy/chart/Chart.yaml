apiVersion: v2
name: coord
description: A coordination service with locks, elections, queues, discovery and configuration
version: 0.12.0
kubeVersion: ">=1.30.0-0"
home: https://github.com/coord-kv/coord
