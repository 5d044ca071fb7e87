// Finds the quota that applies to a client or an address, and the clients that share this quota (KIP-55). Each kind of
// quota is looked up separately, so the limits of one client may come from different entities.

import { addressOf } from '../../protocol/address-ranges.ts'
import {
  ADDRESS_QUOTA,
  type ClientQuota,
  type QuotaEntity
} from '../../replication/controller/security/client-quotas.ts'
import { withoutConsoleUser } from '../audit/console-client.ts'
import type { RequestContext } from '../net/request-context.ts'

export type Client = Pick<RequestContext, 'principal' | 'clientId'>

export interface Limit {
  readonly value: number
  /** Clients with the same key share the quota. */
  readonly sharingKey: string
}

export interface StoredQuota {
  readonly entity: QuotaEntity
  readonly values: ReadonlyMap<string, number>
}

const DEFAULT = null
/** Marks a quota entity that has no user part, or no client id part. */
const ABSENT = undefined
type Name = string | typeof DEFAULT | typeof ABSENT

export class Limits {
  /** The values by kind of quota, user and client id. */
  readonly #ofClients = new Map<string, Map<Name, Map<Name, number>>>()
  readonly #ofAddresses = new Map<bigint | Name, number>()

  constructor(stored: Iterable<StoredQuota>) {
    for (const { entity, values } of stored) {
      const nameOf = (type: string): Name => entity.find(({ entityType }) => entityType === type)?.entityName
      const ip = nameOf('ip')
      for (const [quota, value] of values) {
        if (ip === ABSENT) this.#add(quota, nameOf('user'), nameOf('client-id'), value)
        else if (quota === ADDRESS_QUOTA) this.#ofAddresses.set(ip === DEFAULT ? ip : addressKeyOf(ip), value)
      }
    }
  }

  get hasClientQuotas(): boolean {
    return this.#ofClients.size > 0
  }

  /**
   * Finds a client's limit by Kafka's eight levels of precedence. The user is matched first, then the client id. For
   * both the user and the client id, the order of precedence is: an exact name, the default, an entity without that
   * part.
   */
  ofClient(quota: ClientQuota, client: Client): Limit | null {
    const byUser = this.#ofClients.get(quota)
    if (byUser === undefined) return null
    const user = client.principal.slice(client.principal.indexOf(':') + 1)
    const clientId = withoutConsoleUser(client.clientId ?? '')
    for (const name of [user, DEFAULT, ABSENT]) {
      const byClientId = byUser.get(name)
      if (byClientId === undefined) continue
      // The length prefix keeps the keys distinct, whichever characters the names contain.
      const userKey = name === ABSENT ? '' : `${user.length}:${user}`
      const ofClientId = byClientId.get(clientId) ?? byClientId.get(DEFAULT)
      if (ofClientId !== undefined) return { value: ofClientId, sharingKey: `${userKey}/${clientId}` }
      const ofUser = byClientId.get(ABSENT)
      if (ofUser !== undefined) return { value: ofUser, sharingKey: userKey }
    }
    return null
  }

  /** The limit on new connections per second from an address. The default limit applies to each address separately. */
  ofAddress(address: string): number | null {
    if (this.#ofAddresses.size === 0) return null
    return this.#ofAddresses.get(addressKeyOf(address)) ?? this.#ofAddresses.get(DEFAULT) ?? null
  }

  #add(quota: string, user: Name, clientId: Name, value: number): void {
    const byUser = this.#ofClients.get(quota) ?? new Map<Name, Map<Name, number>>()
    const byClientId = byUser.get(user) ?? new Map<Name, number>()
    byClientId.set(clientId, value)
    byUser.set(user, byClientId)
    this.#ofClients.set(quota, byUser)
  }
}

/** Returns a key that is the same for all spellings of an IP address. */
function addressKeyOf(address: string): bigint | string {
  return addressOf(address) ?? address
}
