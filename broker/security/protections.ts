// What keeps strangers from a node's data, and whether other settings would serve the same data with less.
import type { BrokerConfig } from '../config/config.ts'

export const ALLOW_UNSECURED = 'moldau.allow.unsecured'

export interface Protections {
  /** Whether a listener requires SASL or a client certificate. On a broker, the controller listeners do not count. */
  readonly logins: boolean
  readonly authorizer: boolean
}

export function protectionsOf(config: BrokerConfig): Protections {
  const logins = config.listeners.some(({ name, protocol, controller }) => {
    if (controller && config.isBroker) return false
    return protocol === 'SSL' ? config.ofListener(name, 'ssl.client.auth') === 'required' : protocol !== 'PLAINTEXT'
  })
  return { logins, authorizer: config.get('authorizer.class.name') !== '' }
}

/** Names a protection of `before` that the settings lack. Null if there is none, or if the settings allow the loss. */
export function lostProtection(before: Partial<Protections>, config: BrokerConfig): string | null {
  if (config.get(ALLOW_UNSECURED)) return null
  const { logins, authorizer } = protectionsOf(config)
  if (before.logins && !logins) return 'authentication'
  return before.authorizer && !authorizer ? 'ACLs (authorizer.class.name)' : null
}
