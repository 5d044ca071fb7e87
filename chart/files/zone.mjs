// Writes the zone of the pod's node to /tmp/zone. Kubernetes before 1.35 does not copy that label to the pod.
import { readFileSync, writeFileSync } from 'node:fs'

const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port, NODE_NAME, ZONE } = process.env

if (!ZONE) {
  const server = `https://${host.includes(':') ? `[${host}]` : host}:${port}`
  const response = await fetch(`${server}/api/v1/nodes/${NODE_NAME}`, {
    headers: { authorization: `Bearer ${readFileSync('/etc/moldau/api/token', 'utf8')}` },
    signal: AbortSignal.timeout(30_000)
  })
  if (!response.ok) throw new Error(`node ${NODE_NAME} cannot be read (${response.status}); see the value readNodeZone`)
  const { metadata } = await response.json()
  writeFileSync('/tmp/zone', metadata.labels?.['topology.kubernetes.io/zone'] ?? '')
}
