// The cluster from which a mirror copies, as one broker sees it: its brokers, and the connections to them.

import type { SourceProperties } from '../../../../protocol/calls/mirror.ts'
import type { Mirror } from '../../../../protocol/calls/mirror-description.ts'
import { ErrorCode, errorName } from '../../../../protocol/errors.ts'
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import { metadata } from '../../../../protocol/messages/metadata.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../../protocol/schema.ts'
import type { BrokerId } from '../../../../protocol/types.ts'
import { addressText } from '../../../config/endpoints.ts'
import type { Address, Network } from '../../../net/network.ts'
import type { Clock } from '../../../runtime/clock.ts'
import { clientNetwork } from '../../../security/client-network.ts'
import { SourceLink } from './link.ts'

export type SourceMetadata = ResponseOf<typeof metadata>
export type SourceTopic = SourceMetadata['topics'][number]

export interface SourceOptions {
  readonly name: string
  readonly from: Mirror['settings']['from']
  /** Null if any cluster will do. */
  readonly clusterId: string | null
  readonly properties: SourceProperties
  readonly network: Network
  readonly clock: Clock
}

/** The first version that can ask without creating topics. Azure Event Hubs offers 5. */
const METADATA_FROM = 4
const METADATA_UP_TO = 12

/** No address of the source leads to its cluster, and one leads to another. */
export class OtherCluster extends MoldauError {}

export class Source {
  /** As of the last answer. */
  brokers: ReadonlyMap<BrokerId, Address> = new Map()
  /** The source logs each denied request, so ListConfigResources is tried only until then. */
  hidesConfigResources = false
  /** The same for the question for its mirrors. */
  hidesMirrors = false
  readonly #o: SourceOptions
  /** For requests that are answered at once. */
  readonly #links = new Map<string, SourceLink>()
  /** The address that has answered last. */
  #asked = ''
  #isClosed = false

  /** Does not connect yet. Throws ERR_CONFIG. */
  static async open(o: SourceOptions): Promise<Source> {
    const properties = new Map(Object.entries(o.properties))
    refuseFiles(properties)
    return new Source({ ...o, network: await clientNetwork(properties, o.clock, o.network) })
  }

  private constructor(o: SourceOptions) {
    this.#o = o
  }

  /** Of these topics, or of all. Never creates a topic. The brokers take turns, so that one that is cut off from its
   *  cluster misleads only once. If none answers and one has refused the connection, that is the `cause` of the failure. */
  async metadata(topics: readonly string[] | null): Promise<SourceMetadata> {
    const failures: MoldauError[] = []
    for (const address of this.#candidates()) {
      try {
        return await this.#metadataAt(address, topics)
      } catch (error) {
        if (!isFailure(error) || this.#isClosed) throw error
        failures.push(error)
      }
    }
    const telling = failures.find(each => each.code === 'ERR_AUTHENTICATION' || each.code === 'ERR_CONFIG')
    if (telling !== undefined) throw telling
    const reasons = failures.map(each => each.message).sort()
    const cause = failures.find(each => each.code === 'ERR_REFUSED')
    throw new MoldauError('ERR_DISCONNECTED', `the source does not respond: ${reasons.slice(0, 3).join('; ')}`, {
      cause
    })
  }

  /** To the broker that has last answered `metadata`. */
  async any<A extends Api>(api: A, upTo: number, request: RequestDraft<A>): Promise<ResponseOf<A>> {
    return await this.#askedLink.send(api, request, { upTo })
  }

  /** At which `any` would send. */
  async versionOf(api: Api, upTo: number): Promise<number> {
    return await this.#askedLink.versionOf(api, upTo)
  }

  get #askedLink(): SourceLink {
    const link = this.#links.get(this.#asked)
    if (link === undefined) throw new MoldauError('ERR_DISCONNECTED', 'the brokers of the source have changed')
    return link
  }

  linkTo(address: Address): SourceLink {
    const link = this.#links.get(addressText(address)) ?? this.newLink(address)
    this.#links.set(addressText(address), link)
    return link
  }

  /** For fetches, which would hold up other requests. The caller closes it. */
  newLink(address: Address): SourceLink {
    const { network, clock, name } = this.#o
    if (this.#isClosed) throw new MoldauError('ERR_CLOSED', 'the mirror has stopped')
    return new SourceLink({ network, clock, address, clientId: `moldau-mirror-${name}` })
  }

  close(): void {
    this.#isClosed = true
    for (const link of this.#links.values()) link.close()
  }

  /** The bootstrap addresses come last, because they may be those of a load balancer. */
  #candidates(): Address[] {
    const known = [...this.brokers.values()]
    const next = known.findIndex(each => addressText(each) === this.#asked) + 1
    const all = [...known.slice(next), ...known.slice(0, next), ...this.#o.from]
    return [...new Map(all.map(each => [addressText(each), each])).values()]
  }

  async #metadataAt(address: Address, topics: readonly string[] | null): Promise<SourceMetadata> {
    const link = this.linkTo(address)
    const where = addressText(address)
    if ((await link.versionOf(metadata, METADATA_UP_TO)) < METADATA_FROM)
      throw new MoldauError(
        'ERR_CONFIG',
        `${where} runs a version of Kafka that is too old; a mirror needs 2.8 or later`
      )
    const request = { topics: topics?.map(name => ({ name })) ?? null, allowAutoTopicCreation: false }
    const response = await link.send(metadata, request, { upTo: METADATA_UP_TO })
    const expected = this.#o.clusterId
    const found = response.clusterId ?? ''
    if (expected !== null && found !== expected)
      throw new OtherCluster(
        'ERR_CONFIG',
        `${where} belongs to cluster ${found}, but the source is cluster ${expected}; if it was restored or mirrored from that one, 'moldau mirror update ${this.#o.name} --new-source' continues there`
      )
    if (response.brokers.length === 0) throw new MoldauError('ERR_DISCONNECTED', `${where}: the broker is starting`)
    this.#asked = where
    const sorted = response.brokers.toSorted((a, b) => a.nodeId - b.nodeId)
    this.brokers = new Map(sorted.map(({ nodeId, host, port }) => [nodeId, { host, port }]))
    this.#closeUnusedLinks()
    return response
  }

  #closeUnusedLinks(): void {
    const used = new Set([this.#asked, ...this.#candidates().map(addressText)])
    for (const [address, link] of this.#links) {
      if (used.has(address)) continue
      link.close()
      this.#links.delete(address)
    }
  }
}

/** Throws ERR_REQUEST_FAILED. */
export function checkAnswer(errorCode: number, what: string): void {
  if (errorCode === ErrorCode.NONE) return
  throw new MoldauError('ERR_REQUEST_FAILED', `${what}: the source responds with ${errorName(errorCode)}`)
}

/** Whoever creates a mirror must not be able to send a broker's files, or its identity, to another host. */
function refuseFiles(properties: ReadonlyMap<string, string>): void {
  for (const [key, value] of properties) {
    const isFile = key.endsWith('.url') ? !/^\s*https?:/i.test(value) : /\.(location|file)$/.test(key)
    if (isFile && value !== '')
      throw new MoldauError('ERR_CONFIG', `${key}: the brokers read no files for a mirror; give the content itself`)
  }
}
