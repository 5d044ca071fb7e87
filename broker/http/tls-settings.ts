// Checks the settings that decide whether the HTTP server uses TLS.

import { MoldauError } from '../../protocol/failure.ts'
import type { BrokerConfig } from '../config/config.ts'
import { type Listener, usesSasl, usesTls } from '../config/endpoints.ts'
import { isLoopback } from '../net/network.ts'

const SETTING = 'moldau.http.tls.listener'

/** Returns the listener whose certificate the HTTP server uses, or null for plain HTTP. Throws ERR_CONFIG. */
export function tlsListenerOf(config: BrokerConfig): Listener | null {
  const name = config.get(SETTING)
  if (!name) return null
  const encrypted = config.listeners.filter(each => usesTls(each.protocol))
  const found = encrypted.find(each => each.name === name.toUpperCase())
  if (found !== undefined) return found
  const names = encrypted.map(each => each.name).join(', ') || 'none'
  throw new MoldauError(
    'ERR_CONFIG',
    `${SETTING}=${name} must name an SSL or SASL_SSL listener; this broker has ${names}`
  )
}

/** Returns a warning if callers would send passwords over a network without TLS, and otherwise null. */
export function passwordWarning(config: BrokerConfig, host: string): string | null {
  const hasLogins = config.listeners.some(each => usesSasl(each.protocol))
  if (!hasLogins || isLoopback(host) || tlsListenerOf(config) !== null) return null
  return `passwords and tokens reach moldau.http.listener without encryption; set ${SETTING}, or use a loopback address`
}
