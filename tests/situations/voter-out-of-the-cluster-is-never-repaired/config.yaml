hooks:
  etcd: {command: [./admit.sh]}
