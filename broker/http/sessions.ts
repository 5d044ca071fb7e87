// The sessions of browsers that have logged in to the console. The sessions exist only in the memory of this broker.
import { createHash, randomBytes } from 'node:crypto'
import type { Clock } from '../runtime/clock.ts'
import type { Login } from '../security/http/logins.ts'

export const SESSION_MS = 12 * 3_600_000
export const SESSIONS_MAX = 1000
/**
 * The maximum number of sessions of one user, so that a user cannot evict the sessions of all other users by logging in
 * many times.
 */
export const SESSIONS_OF_USER_MAX = 20

/** Sessions are keyed by the hash of their id, so that the timing of a lookup reveals nothing about valid ids. */
const keyOf = (id: string): string => createHash('sha256').update(id).digest('base64')

export class Sessions {
  readonly #clock: Clock
  /** Ordered from the oldest session to the newest. */
  readonly #sessions = new Map<string, { readonly login: Login; readonly untilMs: number }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /**
   * Returns the id of the new session. If the user has too many sessions, the user's oldest session is evicted.
   * Otherwise, if the total limit is reached, the oldest session of any user is evicted.
   */
  begin(login: Login): string {
    const all = [...this.#sessions]
    const own = all.filter(([, each]) => each.login.principal === login.principal)
    const [ended] = own.length >= SESSIONS_OF_USER_MAX ? own : all.length >= SESSIONS_MAX ? all : []
    if (ended !== undefined) this.#sessions.delete(ended[0])
    const id = randomBytes(32).toString('base64url')
    this.#sessions.set(keyOf(id), { login, untilMs: this.#clock.monotonicMs() + SESSION_MS })
    return id
  }

  /** Null if the session has ended or never existed. */
  loginOf(id: string): Login | null {
    const session = this.#sessions.get(keyOf(id))
    if (session?.login.isValid() && this.#clock.monotonicMs() < session.untilMs) return session.login
    this.end(id)
    return null
  }

  end(id: string): void {
    this.#sessions.delete(keyOf(id))
  }
}
