// One connection to a broker of the source, which may be any version of Kafka from 2.8 on, or a service with its protocol. Each request goes at the newest
// version that both sides know.
import { isFailure, MoldauError } from '../../../../protocol/failure.ts'
import type { Holds } from '../../../../protocol/memory-pool.ts'
import { apiVersions } from '../../../../protocol/messages/api-versions.ts'
import { commonVersion, type Offers, offersOf } from '../../../../protocol/offers.ts'
import type { Api, RequestDraft, ResponseOf } from '../../../../protocol/schema.ts'
import { addressText } from '../../../config/endpoints.ts'
import type { Address, Network } from '../../../net/network.ts'
import { PeerLink } from '../../../net/peers.ts'
import type { Clock } from '../../../runtime/clock.ts'

export interface LinkOptions {
  readonly network: Network
  readonly clock: Clock
  readonly clientId: string
  readonly address: Address
}

export interface SendOptions {
  /** The newest version that the caller is written for. */
  readonly upTo: number
  readonly timeoutMs?: number
  readonly holds?: Holds
}

const HANDSHAKE_MS = 5000
const REQUEST_MS = 15_000

export class SourceLink {
  readonly address: Address
  /** Rises whenever the connection ends. The broker may have restarted, with less data or as another version. */
  ends = 0
  /** Null until the broker has told its versions on this connection. */
  offers: Offers | null = null
  readonly #link: PeerLink
  #versions: Promise<Offers> | null = null

  constructor({ address, ...o }: LinkOptions) {
    this.address = address
    const onDown = (): void => {
      this.ends++
      this.offers = null
      this.#versions = null
    }
    this.#link = new PeerLink({ ...o, address: () => address, timeoutMs: () => REQUEST_MS, onDown })
  }

  /** Rejects with a MoldauError that names the address. */
  async send<A extends Api>(api: A, request: RequestDraft<A>, o: SendOptions): Promise<ResponseOf<A>> {
    const version = await this.versionOf(api, o.upTo)
    return await this.#link.send(api, version, request, o.timeoutMs, o.holds).catch(error => this.#failed(error))
  }

  async versionOf(api: Api, upTo: number): Promise<number> {
    this.#versions ??= this.#link.send(apiVersions, 0, {}, HANDSHAKE_MS).then(response => offersOf(response.apiKeys))
    const versions = await this.#versions.catch(error => {
      this.#versions = null
      return this.#failed(error)
    })
    this.offers = versions
    const version = commonVersion(api, api.versions[0], upTo, versions)
    if (version !== null) return version
    const what = `${addressText(this.address)} does not offer ${api.name} at a version that moldau can use`
    throw new MoldauError('ERR_UNSUPPORTED_VERSION', what)
  }

  close(): void {
    this.#link.close()
  }

  #failed(error: unknown): never {
    if (!isFailure(error) || error.code === 'ERR_AUTHENTICATION') throw error
    const why = error.code === 'ERR_REFUSED' ? 'the connection was refused' : error.message
    throw new MoldauError(error.code, `${addressText(this.address)}: ${why}`, { cause: error })
  }
}
