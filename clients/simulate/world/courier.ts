// Sends the requests of a model client to the cluster. Has one raw connection for each broker, and remembers the
// leaders in the newest Metadata response. A request ends in one of three ways: the broker has responded, the request
// was certainly not sent, or it is unknown whether the broker has handled it.

import type { Address, Network } from '../../../broker/net/network.ts'
import type { Clock, Random } from '../../../broker/runtime/clock.ts'
import { metadata } from '../../../protocol/messages/metadata.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../protocol/schema.ts'
import { pause } from '../../../storage/files/pause.ts'
import { type Connection, connect } from '../../connection.ts'

/** The environment that a model client gets from its simulated machine. */
export interface Room {
  readonly clock: Clock
  readonly random: Random
  readonly network: Network
  /** The address of each node by its id. A client knows these addresses before it has any metadata. */
  readonly bootstrap: ReadonlyMap<number, Address>
  /** In a run with an object store: the settings that make the client's topics tiered. */
  readonly tiering?: Readonly<Record<string, string>>
}

export type Answer<A extends Api> =
  | { readonly kind: 'answered'; readonly response: ResponseOf<A> }
  /** The request was not sent, so the broker has not handled it. */
  | { readonly kind: 'unsent'; readonly response?: undefined }
  /** The request was sent, but no response came. The broker may have handled it. */
  | { readonly kind: 'lost'; readonly response?: undefined }

export interface Leader {
  readonly nodeId: number
  readonly leaderEpoch: number
}

const TOO_LATE = Symbol('too late')
const METADATA_VERSION = 12
const METADATA_TIMEOUT_MS = 2000

export class Courier {
  readonly room: Room
  readonly clientId: string
  readonly #connections = new Map<number, Promise<Connection>>()
  readonly #addresses: Map<number, Address>
  readonly #leaders = new Map<string, Leader>()
  /** The newest known leader epoch of each partition. */
  readonly #epochs = new Map<string, number>()
  readonly #topicIds = new Map<string, string>()
  #refreshing: Promise<void> | null = null

  constructor(room: Room, clientId: string) {
    this.room = room
    this.clientId = clientId
    this.#addresses = new Map(room.bootstrap)
  }

  /** Returns a random broker, for requests that every broker accepts. */
  anyNode(): number {
    const ids = [...this.room.bootstrap.keys()]
    return ids[this.room.random.below(ids.length)]!
  }

  async ask<A extends Api>(
    nodeId: number,
    api: A,
    version: number,
    request: RequestDraft<A>,
    timeoutMs: number
  ): Promise<Answer<A>> {
    const connection = await this.#connection(nodeId, timeoutMs)
    if (connection === null) return { kind: 'unsent' }
    const asked = connection.send(api, version, request).catch(() => null)
    const response = await this.#inTime(asked, timeoutMs)
    if (response !== TOO_LATE && response !== null) return { kind: 'answered', response }
    this.#drop(nodeId, connection)
    return { kind: 'lost' }
  }

  /** Like `ask`, to a random broker. */
  askAny<A extends Api>(api: A, version: number, request: RequestDraft<A>, timeoutMs: number): Promise<Answer<A>> {
    return this.ask(this.anyNode(), api, version, request, timeoutMs)
  }

  /** Returns the leader of a partition, or null if no leader is known. */
  leaderOf(topic: string, partition: number): Leader | null {
    return this.#leaders.get(`${topic}-${partition}`) ?? null
  }

  /** The topic must have been in a Metadata response. */
  topicIdOf(topic: string): string {
    return this.#topicIds.get(topic) as string
  }

  /** Asks for metadata until a broker knows the topic. */
  async topicNameOf(topicId: string): Promise<string> {
    for (let pauseMs = 0; ; pauseMs = 200) {
      for (const [name, id] of this.#topicIds) if (id === topicId) return name
      await pause(this.room.clock, pauseMs)
      await this.refresh()
    }
  }

  /** Called after an error, which may mean that the leader has changed. */
  forgetLeader(topic: string, partition: number): void {
    this.#leaders.delete(`${topic}-${partition}`)
  }

  /** Asks a broker for the metadata of all topics. Concurrent calls share one request. */
  refresh(): Promise<void> {
    this.#refreshing ??= this.#refresh().finally(() => {
      this.#refreshing = null
    })
    return this.#refreshing
  }

  close(): void {
    for (const opening of this.#connections.values()) {
      opening.then(connection => connection.destroy()).catch(() => {})
    }
    this.#connections.clear()
  }

  async #refresh(): Promise<void> {
    const request = { topics: null, allowAutoTopicCreation: false }
    const answer = await this.askAny(metadata, METADATA_VERSION, request, METADATA_TIMEOUT_MS)
    if (answer.kind !== 'answered') return
    for (const { nodeId, host, port } of answer.response.brokers) this.#addresses.set(nodeId, { host, port })
    for (const topic of answer.response.topics) {
      this.#topicIds.set(topic.name as string, topic.topicId)
      for (const { partitionIndex, leaderId, leaderEpoch } of topic.partitions) {
        const name = `${topic.name}-${partitionIndex}`
        const newest = this.#epochs.get(name) ?? -1
        // A broker with stale metadata may return a former leader. That leader is ignored.
        if (newest > leaderEpoch) continue
        this.#epochs.set(name, leaderEpoch)
        if (leaderId >= 0) this.#leaders.set(name, { nodeId: leaderId, leaderEpoch })
        else this.#leaders.delete(name)
      }
    }
  }

  async #connection(nodeId: number, timeoutMs: number): Promise<Connection | null> {
    const address = this.#addresses.get(nodeId)
    if (address === undefined) return null
    let opening = this.#connections.get(nodeId)
    if (opening === undefined) {
      const { network } = this.room
      opening = connect(address.host, address.port, { network, clientId: this.clientId })
      this.#connections.set(nodeId, opening)
      const mine = opening
      const forget = (): void => {
        if (this.#connections.get(nodeId) === mine) this.#connections.delete(nodeId)
      }
      opening.then(connection => connection.closed.then(forget)).catch(forget)
    }
    const connection = await this.#inTime(
      opening.catch(() => null),
      timeoutMs
    )
    if (connection !== TOO_LATE) return connection
    if (this.#connections.get(nodeId) === opening) this.#connections.delete(nodeId)
    opening.then(late => late.destroy()).catch(() => {})
    return null
  }

  #drop(nodeId: number, connection: Connection): void {
    this.#connections.delete(nodeId)
    connection.destroy()
  }

  async #inTime<T>(work: Promise<T>, ms: number): Promise<T | typeof TOO_LATE> {
    let alarm: { cancel(): void } | null = null
    const late = new Promise<typeof TOO_LATE>(resolve => {
      alarm = this.room.clock.after(ms, () => resolve(TOO_LATE))
    })
    const first = await Promise.race([work, late])
    ;(alarm as { cancel(): void } | null)?.cancel()
    return first
  }
}
