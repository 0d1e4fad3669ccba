# The replicas of ../kubernetes with TLS, authentication and limits, for the namespace nsq. It needs cert-manager:
#   kubectl -n nsq apply -k deploy/secure
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
- kubernetes.yaml
