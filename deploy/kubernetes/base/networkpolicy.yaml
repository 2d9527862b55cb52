# Ingress: status page and metrics, from namespaces with the label evenkeel/observer=true, and from the other replicas.
# Egress: the other replicas, DNS and HTTPS.
# Azure has no fixed addresses, so all are allowed except link-local ones: the identity comes from
# the projected token, so the instance metadata service is not needed. DNS can be cached on the node, under a link-local
# address: 169.254.20.10 by default, and in 169.254.10.0/24 on AKS.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: evenkeel
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: evenkeel
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              evenkeel/observer: "true"
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: evenkeel
      ports:
        - protocol: TCP
          port: http
  egress:
    - to:
        - namespaceSelector: {}
          podSelector:
            matchLabels:
              k8s-app: kube-dns
        - ipBlock:
            cidr: 169.254.20.10/32
        - ipBlock:
            cidr: 169.254.10.0/24
      ports:
        - protocol: UDP
          port: 53
        - protocol: TCP
          port: 53
    - to:
        - ipBlock:
            cidr: 0.0.0.0/0
            except: [169.254.0.0/16]
      ports:
        - protocol: TCP
          port: 443
    - to:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: evenkeel
      ports:
        - protocol: TCP
          port: http
