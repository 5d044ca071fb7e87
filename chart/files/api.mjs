// Requests to the API server of Kubernetes, with the token that the container has mounted.
import { readFileSync } from 'node:fs'

const { KUBERNETES_SERVICE_HOST: host, KUBERNETES_SERVICE_PORT: port } = process.env

export function request(path, method = 'GET', body = undefined) {
  // The kubelet replaces the token every few minutes.
  const token = readFileSync('/etc/moldau/api/token', 'utf8')
  return fetch(`https://${host.includes(':') ? `[${host}]` : host}:${port}${path}`, {
    method,
    headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json' },
    body: JSON.stringify(body),
    signal: AbortSignal.timeout(30_000)
  })
}
