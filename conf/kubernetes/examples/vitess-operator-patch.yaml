# Gives the operator the client certificate, because it writes the records of the cells itself:
#
#   kubectl -n topo patch deployment vitess-operator --patch-file vitess-operator-patch.yaml
#
# These arguments replace the present ones, so add yours.
spec:
  template:
    spec:
      containers:
        - name: vitess-operator
          args:
            - --topo-etcd-tls-ca=/run/secrets/topo/ca.crt
            - --topo-etcd-tls-cert=/run/secrets/topo/tls.crt
            - --topo-etcd-tls-key=/run/secrets/topo/tls.key
          volumeMounts:
            - {name: topo, mountPath: /run/secrets/topo, readOnly: true}
      volumes:
        - {name: topo, secret: {secretName: topod-global-client}}
