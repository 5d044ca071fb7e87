// What the broker knows about the peer of a connection: its addresses, its user, and what its requests have shown.
import { type ByteStream, plainAddress } from './network.ts'
import { ANONYMOUS, type Caller, type ProxyCallers } from './request-context.ts'

export class PeerState {
  readonly remoteAddress: string
  readonly remotePort: number
  readonly localAddress: string
  readonly localPort: number
  /** Anonymous until the client authenticates with a certificate or a SASL login. */
  caller: Caller
  /** Whether the credential of the SASL login is no longer valid. Null without a login, and once it has been revoked. */
  isRevoked: (() => boolean) | null = null
  /** Set if another broker sends the requests of its client on this connection. */
  forwardedFor: Caller | null = null
  proxy: ProxyCallers | null = null
  /** False after a request that kafkajs would not send. */
  mayBeKafkajs = true
  /** True after a request that only the admin client of kafkajs would send. */
  hasAdministered = false
  /** Another connection of the same client. While that is open, this one is not closed for being idle. */
  companion: { readonly isClosing: boolean } | null = null
  /** True if the client has named itself as `moldau/kafkajs`. */
  isMoldauKafkajs = false
  /** True after a write to a partition that another broker could take over. */
  hasReplicatedWrites = false
  /** True after a fetch that claims to come from another broker. */
  isOfFollower = false
  /** The client id of the latest request. */
  clientId: string | null = null
  requestCount = 0
  /** Called before each request is handled. Set by a request that must not delay the next one. */
  onNextRequest: (() => void) | null = null

  constructor(stream: ByteStream) {
    this.remoteAddress = plainAddress(stream.remoteAddress)
    this.caller = { principal: ANONYMOUS, clientHost: this.remoteAddress }
    this.remotePort = stream.remotePort ?? 0
    this.localAddress = plainAddress(stream.localAddress)
    this.localPort = stream.localPort ?? 0
  }

  /** Whose permissions apply to the requests. */
  get requester(): Caller {
    return this.forwardedFor ?? this.caller
  }
}
