# Makes this folder a base for kustomize. docs/operate/kubernetes.md#kustomize has an overlay.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources: [kubernetes.yaml]
