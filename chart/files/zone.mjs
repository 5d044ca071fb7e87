// Writes the zone of the pod's node to /tmp/zone. Kubernetes before 1.35 does not copy that label to the pod.
import { writeFileSync } from 'node:fs'
import { request } from './api.mjs'

const { NODE_NAME, ZONE } = process.env

if (!ZONE) {
  const response = await request(`/api/v1/nodes/${NODE_NAME}`)
  if (!response.ok) throw new Error(`node ${NODE_NAME} cannot be read (${response.status}); see the value readNodeZone`)
  const { metadata } = await response.json()
  writeFileSync('/tmp/zone', metadata.labels?.['topology.kubernetes.io/zone'] ?? '')
}
