// The public keys with which an identity provider signs tokens (JWKS, RFC 7517). The keys are reloaded when they are
// old, and when a token names an unknown key. While the provider cannot be reached, the last keys stay in use.

import type { JWTVerifyGetKey } from 'jose'
import { backoffMs } from '../../../protocol/backoff.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { type FileReader, type Properties, valueIn } from '../../config/security-properties.ts'
import type { Clock, Timer } from '../../runtime/clock.ts'
import type { Logger } from '../../runtime/logger.ts'
import type { LoginModule } from '../sasl/jaas.ts'
import { ProviderEndpoint } from './provider.ts'
import { signingKeysIn } from './signing-keys.ts'

export interface KeySetParts {
  readonly files: FileReader
  readonly clock: Clock
  readonly logger: Logger
}

/**
 * Any client can send a token with an unknown key. Tokens with unknown keys trigger at most one reload of the keys in
 * this interval.
 */
export const UNKNOWN_KEY_MS = 5000

export class KeySet {
  readonly #properties: Properties
  readonly #o: KeySetParts
  readonly #endpoint: ProviderEndpoint
  #keys: JWTVerifyGetKey | null = null
  #refreshing: Promise<void> | null = null
  #unknownKeyMs = Number.NEGATIVE_INFINITY
  #failures = 0
  #timer: Timer | null = null
  #isClosed = false

  constructor(properties: Properties, jaas: LoginModule['options'], parts: KeySetParts) {
    this.#properties = properties
    this.#o = parts
    this.#endpoint = new ProviderEndpoint(properties, 'sasl.oauthbearer.jwks.endpoint.url', jaas, parts.files)
  }

  /**
   * Loads the keys. An unusable file is a configuration error, but an unreachable provider does not keep the broker
   * from starting.
   */
  async open(): Promise<void> {
    if (this.#endpoint.isFile) await this.#read()
    else await this.#endpoint.loadTls()
    void this.#refresh()
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  /** Rejects with ERR_DISCONNECTED if there are no keys yet, so that the client tries again. */
  readonly keyOf: JWTVerifyGetKey = async (header, token) => {
    if (this.#keys === null) await this.#refreshing
    if (this.#keys === null) {
      throw new MoldauError('ERR_DISCONNECTED', 'a token cannot be checked before the keys of its provider are read')
    }
    try {
      return await this.#keys(header, token)
    } catch (error) {
      if ((error as { code?: string }).code !== 'ERR_JWKS_NO_MATCHING_KEY') throw error
      const nowMs = this.#o.clock.monotonicMs()
      if (nowMs - this.#unknownKeyMs >= UNKNOWN_KEY_MS) {
        this.#unknownKeyMs = nowMs
        void this.#refresh()
      }
      await this.#refreshing
      return await this.#keys(header, token)
    }
  }

  #refresh(): Promise<void> {
    this.#refreshing ??= this.#read().then(
      () => this.#schedule(0),
      error => {
        if (this.#failures === 0) this.#o.logger.warn({ reason: error.message }, 'oauth-keys-unavailable')
        this.#schedule(this.#failures + 1)
      }
    )
    return this.#refreshing
  }

  #schedule(failures: number): void {
    const settingMs = (name: 'refresh' | 'retry.backoff' | 'retry.backoff.max'): number =>
      valueIn(this.#properties, `sasl.oauthbearer.jwks.endpoint.${name}.ms`)
    const pauseMs = backoffMs(failures, Math.max(1, settingMs('retry.backoff')), settingMs('retry.backoff.max'))
    this.#failures = failures
    this.#refreshing = null
    this.#timer?.cancel()
    if (this.#isClosed) return
    this.#timer = this.#o.clock.after(failures === 0 ? settingMs('refresh') : pauseMs, () => void this.#refresh())
  }

  async #read(): Promise<void> {
    const { createLocalJWKSet } = await import('jose')
    const { keys } = this.#endpoint.parse(await this.#endpoint.read())
    if (!Array.isArray(keys)) throw this.#endpoint.failure('the document is not a JSON Web Key Set')
    const usable = signingKeysIn(keys)
    // The set replaces the previous keys all the same, because the provider has withdrawn those.
    if (usable.length === 0) {
      const reason = this.#endpoint.failure('the key set has no public key for signatures').message
      this.#o.logger.warn({ reason }, 'oauth-keys-unavailable')
    }
    this.#keys = createLocalJWKSet({ keys: usable })
  }
}
