apiVersion: v2
name: topod
description: One ensemble of topod, the topology service for Vitess and for other ZooKeeper and etcd clients
version: 0.4.0
appVersion: 0.4.0
kubeVersion: '>=1.29.0-0'
keywords: [vitess, zookeeper, etcd]
