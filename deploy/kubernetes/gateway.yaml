# The gateways of all peers under one name. It is internal to the cluster; to reach
# it: kubectl -n p2pnode port-forward service/gateway 8080:8080
apiVersion: v1
kind: Service
metadata:
  name: gateway
  labels: {app: p2pnode}
spec:
  selector: {app: p2pnode, role: peers}
  ports:
    - {name: http, port: 8080, protocol: TCP, targetPort: gateway}
