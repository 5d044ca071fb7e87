// Writes one log line for each resource that a client has changed, with the client's principal, address and id.

import { ANONYMOUS, type Caller, type RequestContext } from '../net/request-context.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import { QuietPeriods } from '../runtime/quiet-periods.ts'
import { bounded, shortened } from './bounds.ts'
import { CONSOLE_CLIENT, consoleUserIn } from './console-client.ts'
import { JoiningTools } from './joining-tools.ts'
import { RecentCommits } from './recent-commits.ts'

export type Sender = Caller & Pick<RequestContext, 'clientId' | 'proxy'>

export interface Change {
  /** The kind of the resource, such as `topic`. */
  readonly resource: string
  readonly name: string
  readonly action: string
  /** Must not contain secrets. */
  readonly details?: object | undefined
}

export interface Result {
  readonly outcome: 'done' | 'started' | 'unknown'
  /** The name of the error that has left the outcome unknown. */
  readonly why?: string
}

export class AuditLog {
  readonly commits: RecentCommits
  readonly tools: JoiningTools
  /** For requests that clients repeat by themselves until there is an outcome. */
  readonly repeats: QuietPeriods
  readonly #logger: Logger
  /** Otherwise, an administrator could hide changes by raising the log level first. */
  readonly #keepsLevel: boolean

  constructor(logger: Logger, clock: Clock) {
    this.commits = new RecentCommits(clock)
    this.tools = new JoiningTools(clock)
    this.repeats = new QuietPeriods(clock)
    this.#keepsLevel = logger.isLevelEnabled('info')
    this.#logger = this.#keepsLevel ? logger.child({}) : logger
  }

  write(sender: Sender, api: string, { resource, name, action, details }: Change, result: Result): void {
    const logger = this.#logger
    if (this.#keepsLevel && logger.level !== 'info') logger.level = 'info'
    const change = { action, resource, name: shortened(name), ...result }
    logger.info({ ...change, ...fieldsOf(sender), api, ...(details && bounded(details)) }, 'admin-change')
  }
}

/** Without an authorizer, any client can claim to act for another. So `via` has what the broker has seen itself. */
function fieldsOf(sender: Sender): object {
  const { principal, proxy } = sender
  const client = shortened(sender.clientId ?? '')
  if (proxy) return { ...named(proxy.user), client, via: named(proxy.own) }
  const clientHost = principal === ANONYMOUS ? consoleUserIn(client) : null
  if (clientHost === null) return { ...named(sender), client }
  return { ...named({ principal, clientHost }), client: CONSOLE_CLIENT, via: named(sender) }
}

function named({ principal, clientHost }: Caller): object {
  return { principal: shortened(principal), address: shortened(clientHost) }
}
