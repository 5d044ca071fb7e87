// Checks the passwords and tokens of HTTP requests. A password check takes milliseconds, and runs in the same thread
// pool that syncs the logs. So passwords are checked one at a time, the queue of checks is short, and successful logins
// are cached.
import { createHmac, randomBytes } from 'node:crypto'
import type { Clock } from '../../runtime/clock.ts'
import type { Identity } from '../sasl/mechanism.ts'
import type { Credentials } from './credentials.ts'

export interface Login {
  readonly principal: string
  /** False once the password has changed, the user is deleted, or the token has expired. */
  isValid(): boolean
}

/** `busy`: the credentials were not checked, because too many checks are under way. */
export type LoginResult = Login | 'wrong' | 'busy'

export interface LoginSources {
  readonly clock: Clock
  userOfPassword(name: string, password: string): Promise<Identity | null>
  userOfToken(token: string): Promise<Identity | null>
  failureDelayMs(): number
}

export const CHECKS_MAX = 64
/**
 * The maximum number of concurrent checks for one client address. A failed check occupies its slot until its delayed
 * response is sent, so this also limits how fast one address can guess passwords.
 */
export const CHECKS_OF_ADDRESS_MAX = 4
export const REMEMBERED_MS = 300_000
const REMEMBERED_MAX = 1000

export class Logins {
  readonly counts = { succeeded: 0, failed: 0 }
  readonly #sources: LoginSources
  /** The map keys are HMACs made with this secret, so that no password stays in memory. */
  readonly #secret = randomBytes(32)
  readonly #remembered = new Map<string, { readonly login: Login; readonly untilMs: number }>()
  readonly #checks = new Map<string, { readonly address: string; readonly result: Promise<LoginResult> }>()
  #lastPasswordCheck: Promise<unknown> = Promise.resolve()

  constructor(sources: LoginSources) {
    this.#sources = sources
  }

  async check(credentials: Credentials, address: string): Promise<LoginResult> {
    const key = createHmac('sha256', this.#secret)
      .update(JSON.stringify([address, credentials]))
      .digest('base64')
    const same = this.#checks.get(key)
    if (same !== undefined) return await same.result
    // Apply the per-address limit before looking in the cache. Otherwise an address at its limit could test guesses
    // against cached passwords.
    const ofAddress = [...this.#checks.values()].filter(each => each.address === address)
    if (ofAddress.length >= CHECKS_OF_ADDRESS_MAX) return await this.#delayed('busy')
    const known = this.#remembered.get(key)
    if (known?.login.isValid() && this.#sources.clock.monotonicMs() < known.untilMs) return known.login
    this.#remembered.delete(key)
    if (this.#checks.size >= CHECKS_MAX) return await this.#delayed('busy')
    const result = this.#verify(credentials, key).finally(() => this.#checks.delete(key))
    this.#checks.set(key, { address, result })
    return await result
  }

  async #verify(credentials: Credentials, key: string): Promise<LoginResult> {
    const identity =
      'token' in credentials
        ? await this.#sources.userOfToken(credentials.token)
        : await this.#byPassword(credentials.name, credentials.password)
    const login = identity && this.#loginOf(identity)
    if (login === null || !login.isValid()) {
      this.counts.failed++
      return await this.#delayed('wrong')
    }
    this.counts.succeeded++
    this.#remembered.set(key, { login, untilMs: this.#sources.clock.monotonicMs() + REMEMBERED_MS })
    const [oldest] = this.#remembered.keys()
    if (this.#remembered.size > REMEMBERED_MAX) this.#remembered.delete(oldest as string)
    return login
  }

  #byPassword(name: string, password: string): Promise<Identity | null> {
    const checking = this.#lastPasswordCheck.then(() => this.#sources.userOfPassword(name, password))
    this.#lastPasswordCheck = Promise.allSettled([checking])
    return checking
  }

  #loginOf({ principal, isRevoked, expiresMs = Number.POSITIVE_INFINITY }: Identity): Login {
    return { principal, isValid: () => !isRevoked?.() && this.#sources.clock.nowMs() < expiresMs }
  }

  #delayed(result: LoginResult): Promise<LoginResult> {
    return new Promise(resolve => this.#sources.clock.after(this.#sources.failureDelayMs(), () => resolve(result)))
  }
}
