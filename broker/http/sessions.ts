// The sessions of browsers that have logged in to the console. They exist only in the memory of this broker.
import { createHash, randomBytes } from 'node:crypto'
import type { Clock } from '../runtime/clock.ts'
import type { Login } from './logins.ts'

export const SESSION_MS = 12 * 3_600_000
export const SESSIONS_MAX = 1000
/** Keeps one user from ending the sessions of all others by logging in many times. */
export const SESSIONS_OF_USER_MAX = 20

/** Sessions are stored by the hash of their id, so that the time of a look-up says nothing about an id. */
const keyOf = (id: string): string => createHash('sha256').update(id).digest('base64')

export class Sessions {
  readonly #clock: Clock
  /** The oldest first. */
  readonly #sessions = new Map<string, { readonly login: Login; readonly untilMs: number }>()

  constructor(clock: Clock) {
    this.#clock = clock
  }

  /** Returns the id of the new session. At a limit, the oldest session ends. */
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
  principalOf(id: string): string | null {
    const session = this.#sessions.get(keyOf(id))
    if (session?.login.isValid() && this.#clock.monotonicMs() < session.untilMs) return session.login.principal
    this.end(id)
    return null
  }

  end(id: string): void {
    this.#sessions.delete(keyOf(id))
  }
}
