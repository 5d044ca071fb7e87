// Which cluster a client belongs to, and whether it follows another one that responds in its place. It does no I/O.
//
// A node that has lost its disk can start a cluster of its own while the other nodes are down. Records that are written
// there are lost to the real cluster. A recreated broker, a restored cluster or a promoted mirror has another id too, but
// it replaces the whole cluster. So the client counts how many of its brokers the other cluster has replaced.
import type { ClusterMetadata } from './topics.ts'
import { type Address, ConnectionFailure, type Node, nameOf } from './transport.ts'

/** A broker that the metadata has not listed for this long has left the cluster. */
export const DEPARTURE_MS = 3_600_000

export type ClusterDescription = Pick<ClusterMetadata, 'clusterId' | 'brokers'>

interface Member extends Node {
  missingSinceMs?: number
}

/** It is retried like a refused connection, because the client's own cluster may return. */
export class ForeignBroker extends ConnectionFailure {
  constructor(address: Address, message: string) {
    super('ERR_DISCONNECTED', message, address, { stage: 'request' })
  }
}

export class ClusterIdentity {
  readonly #onChange: ((message: string) => void) | undefined
  /** By node id. */
  readonly #members = new Map<number, Member>()
  #clusterId: string | undefined

  /** `onChange` is called before the client uses another cluster. */
  constructor(onChange?: (message: string) => void) {
    this.#onChange = onChange
  }

  /** Whether a new connection must ask for the cluster id before it is used. The first connections to a single broker
   *  need not, because it has just described itself. */
  needsCheck(isReconnection: boolean): boolean {
    return this.#members.size > (isReconnection ? 0 : 1)
  }

  /** Takes the Metadata response of the broker at `address`. Returns an error if that broker must not be used. */
  admit(address: Address, { clusterId, brokers }: ClusterDescription, nowMs: number): ForeignBroker | undefined {
    if (!clusterId) return undefined
    const previousId = this.#clusterId ?? clusterId
    if (clusterId !== previousId) {
      if (brokers.length === 0) return new ForeignBroker(address, `the broker is starting in cluster ${clusterId}`)
      const awaited = this.#awaitedInsteadOf(address, brokers)
      if (awaited.length > 0) return new ForeignBroker(address, refusalOf(clusterId, previousId, awaited))
      this.#members.clear()
    }
    this.#clusterId = clusterId
    this.#noteListed(brokers, nowMs)
    if (clusterId !== previousId) this.#onChange?.(changeOf(address, clusterId, previousId))
    return undefined
  }

  /** The members that keep the client from following the cluster of `others`. */
  #awaitedInsteadOf(address: Address, others: readonly Node[]): Member[] {
    const members = [...this.#members.values()]
    const remaining = members.filter(each => !isReplaced(each, address, others))
    // A cluster elsewhere responds only if someone has pointed a bootstrap address at it.
    if (remaining.length === members.length) return []
    return 2 * remaining.length < members.length ? [] : remaining
  }

  #noteListed(brokers: readonly Node[], nowMs: number): void {
    for (const member of this.#members.values()) {
      member.missingSinceMs ??= nowMs
      if (nowMs - member.missingSinceMs >= DEPARTURE_MS) this.#members.delete(member.nodeId)
    }
    for (const { nodeId, host, port } of brokers) this.#members.set(nodeId, { nodeId, host, port })
  }
}

/** `others` are the brokers of the cluster that has responded at `address`. */
function isReplaced(member: Node, address: Address, others: readonly Node[]): boolean {
  if (others.some(each => nameOf(each) === nameOf(member))) return true
  if (nameOf(address) !== nameOf(member) || others.length > 1) return false
  // A broker that is alone may advertise another host name than it does in a cluster.
  return others.every(each => each.nodeId === member.nodeId && each.port === member.port)
}

function refusalOf(foreignId: string, ownId: string, awaited: readonly Node[]): string {
  const found = `the broker belongs to cluster ${foreignId} instead of ${ownId}, and may have lost its data`
  const others = awaited.map(nameOf).join(', ')
  return `${found}. The client keeps to ${others}; restart it if their cluster is gone for good`
}

function changeOf(address: Address, clusterId: string, previousId: string): string {
  const found = `the broker at ${nameOf(address)} belongs to cluster ${clusterId} instead of ${previousId}`
  return `${found}. The client continues there; earlier records and offsets may be missing`
}
