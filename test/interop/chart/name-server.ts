// Stands in for the cluster's DNS, with the Services and endpoints of the API server. Like CoreDNS, it can cache answers.
import { createSocket } from 'node:dgram'
import { type ControlPlane, HOST_ADDRESS } from './control-plane.ts'
import type { EndpointSlice, Service } from './objects.ts'

/** The name under which clients outside of Kubernetes reach the nodes. */
export const OUTSIDE_NAME = 'nodes.test'

const HEADER_BYTES = 12
const TYPE_A = 1
const NO_SUCH_NAME = 3
/** Spares the API server a request for each query. */
const SHORTEST_CACHE_MS = 500

export class NameServer {
  /** For how long an answer is repeated, also a negative one. */
  cacheMs = 0
  readonly #plane: ControlPlane
  readonly #cache = new Map<string, { readonly sinceMs: number; readonly addresses: Promise<string[]> }>()

  constructor(plane: ControlPlane) {
    this.#plane = plane
    const socket = createSocket('udp4').bind(53, HOST_ADDRESS)
    socket.on('message', (query, from) => {
      this.#answer(query).then(
        answer => socket.send(answer, from.port, from.address, () => {}),
        error => console.log(`# ${error}`)
      )
    })
  }

  #cached(name: string): Promise<string[]> {
    const kept = this.#cache.get(name)
    if (kept && performance.now() - kept.sinceMs < Math.max(this.cacheMs, SHORTEST_CACHE_MS)) return kept.addresses
    const addresses = this.#addressesOf(name)
    this.#cache.set(name, { sinceMs: performance.now(), addresses })
    return addresses
  }

  async #addressesOf(name: string): Promise<string[]> {
    if (name === OUTSIDE_NAME) return [HOST_ADDRESS]
    const [, pod, service, namespace] = /^(?:([^.]+)\.)?([^.]+)\.([^.]+)\.svc\.cluster\.local$/.exec(name) ?? []
    const found = service && (await this.#plane.find<Service>(`/api/v1/namespaces/${namespace}/services/${service}`))
    if (!found) return []
    if (found.spec.clusterIP !== 'None') return pod === undefined ? [found.spec.clusterIP] : []
    const path = `/apis/discovery.k8s.io/v1/namespaces/${namespace}/endpointslices`
    return (await this.#plane.list<EndpointSlice>(`${path}?labelSelector=kubernetes.io/service-name=${service}`))
      .flatMap(each => each.endpoints ?? [])
      .filter(each => each.conditions.ready && (pod === undefined || each.hostname === pod))
      .flatMap(each => each.addresses)
  }

  /** RFC 1035, section 4.1. */
  async #answer(query: Buffer): Promise<Buffer> {
    const labels: string[] = []
    let at = HEADER_BYTES
    for (; query[at]! > 0; at += query[at]! + 1) labels.push(query.toString('latin1', at + 1, at + 1 + query[at]!))
    const addresses = await this.#cached(labels.join('.').toLowerCase())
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
