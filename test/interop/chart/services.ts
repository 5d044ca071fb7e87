// Stands in for the cluster's DNS and for kube-proxy, from the endpoints that the real controller publishes. The name of
// a Service resolves to the addresses of its ready pods, and a node port is forwarded to one of them.
import { createSocket } from 'node:dgram'
import { connect, createServer } from 'node:net'
import { API_PORT, type ControlPlane, HOST_ADDRESS } from './control-plane.ts'
import type { EndpointSlice, Service } from './objects.ts'

/** The name under which clients outside of Kubernetes reach the nodes. */
export const OUTSIDE_NAME = 'nodes.test'

const HEADER_BYTES = 12
const TYPE_A = 1
const NO_SUCH_NAME = 3

export class Services {
  readonly #plane: ControlPlane
  #slices: readonly EndpointSlice[] = []

  constructor(plane: ControlPlane) {
    this.#plane = plane
    const socket = createSocket('udp4').bind(53, HOST_ADDRESS)
    socket.on('message', (query, from) => socket.send(this.#answer(query), from.port, from.address, () => {}))
    forward(API_PORT, () => ({ host: '127.0.0.1', port: API_PORT }))
  }

  async refresh(): Promise<void> {
    this.#slices = await this.#plane.list('/apis/discovery.k8s.io/v1/endpointslices')
  }

  async openNodePorts(namespace: string): Promise<void> {
    for (const { metadata, spec } of await this.#plane.list<Service>(`/api/v1/namespaces/${namespace}/services`)) {
      for (const { name, nodePort } of spec.ports) {
        if (nodePort === undefined) continue
        forward(nodePort, () => {
          const [slice] = this.#slicesOf(metadata.name, namespace)
          const host = slice?.endpoints?.find(each => each.conditions.ready)?.addresses[0]
          const port = slice?.ports?.find(each => each.name === name)?.port
          return host === undefined || port === undefined ? null : { host, port }
        })
      }
    }
  }

  #slicesOf(service: string | undefined, namespace: string | undefined): EndpointSlice[] {
    return this.#slices.filter(
      ({ metadata }) => metadata.namespace === namespace && metadata.labels?.['kubernetes.io/service-name'] === service
    )
  }

  #addressesOf(name: string): string[] {
    if (name === OUTSIDE_NAME) return [HOST_ADDRESS]
    const [, pod, service, namespace] = /^(?:([^.]+)\.)?([^.]+)\.([^.]+)\.svc\.cluster\.local$/.exec(name) ?? []
    return this.#slicesOf(service, namespace)
      .flatMap(each => each.endpoints ?? [])
      .filter(each => each.conditions.ready && (pod === undefined || each.hostname === pod))
      .flatMap(each => each.addresses)
  }

  /** RFC 1035, section 4.1. */
  #answer(query: Buffer): Buffer {
    const labels: string[] = []
    let at = HEADER_BYTES
    for (; query[at]! > 0; at += query[at]! + 1) labels.push(query.toString('latin1', at + 1, at + 1 + query[at]!))
    const addresses = this.#addressesOf(labels.join('.').toLowerCase())
    const answers = query.readUInt16BE(at + 1) === TYPE_A ? addresses : []
    const header = [0x85, 0x80 | (addresses.length === 0 ? NO_SUCH_NAME : 0), 0, 1, 0, answers.length, 0, 0, 0, 0]
    const record = (address: string): number[] =>
      [0xc0, HEADER_BYTES, 0, TYPE_A, 0, 1, 0, 0, 0, 0, 0, 4].concat(address.split('.').map(Number))
    return Buffer.from([
      ...query.subarray(0, 2),
      ...header,
      ...query.subarray(HEADER_BYTES, at + 5),
      ...answers.flatMap(record)
    ])
  }
}

function forward(port: number, target: () => { host: string; port: number } | null): void {
  createServer(client => {
    const address = target()
    if (address === null) return void client.destroy()
    const server = connect(address)
    client.on('error', () => server.destroy()).pipe(server)
    server.on('error', () => client.destroy()).pipe(client)
  }).listen(port, HOST_ADDRESS)
}
