"""topod on Kubernetes: the chart, and pods that run from it and from the Kustomize files."""
