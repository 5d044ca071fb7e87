// The coordinator of a group or a transactional id, wherever it is. Its state is replicated, so a request can be repeated
// at its successor.
import { ErrorCode } from '../../protocol/errors.ts'
import { findCoordinator } from '../../protocol/messages/find-coordinator.ts'
import type { Broker } from './broker.ts'
import { closedError } from './brokers.ts'
import type { Cluster } from './cluster.ts'
import type { Connection } from './connection.ts'
import { hasMeaning, mayPass, ResponseError } from './errors.ts'
import type { Node } from './transport.ts'
import { afterRunning, Shared, SILENCE_MS, whileSilent } from './waiting.ts'

const KEY_TYPES = { group: 0, 'transactional id': 1 }
/** The last version with a single key. */
const FIND = { upTo: 3 }

/** Repeats an attempt while its errors may pass. */
export type Persist = <T>(attempt: () => Promise<T>) => Promise<T>

export class Coordinator {
  readonly #cluster: Cluster
  readonly #kind: keyof typeof KEY_TYPES
  readonly #key: string
  readonly #persist: Persist
  readonly #search = new Shared<null, Node>()
  #node: Node | undefined
  #isClosed = false

  constructor(cluster: Cluster, kind: keyof typeof KEY_TYPES, key: string, persist: Persist) {
    this.#cluster = cluster
    this.#kind = kind
    this.#key = key
    this.#persist = persist
  }

  /** Saves the search, if a node is known. */
  assume(node: Node | undefined): void {
    this.#node ??= node
  }

  /** Ends all retries, which would otherwise reconnect a client that has disconnected. */
  close(): void {
    this.#isClosed = true
  }

  /** Throws for an error code. Within `ask`, the request is then repeated if the error may pass. */
  check(code: number): void {
    if (code !== ErrorCode.NONE) throw new ResponseError(code, `${this.#kind} ${this.#key}`)
  }

  /** `waitMs` is how long the coordinator may wait on purpose before it responds. If an attempt takes
   *  `reconnectMs` longer, it is repeated once on a new connection, which then waits for a slow broker. */
  ask<T>(
    request: (connection: Connection) => Promise<T>,
    waitMs = 0,
    reconnectMs = Number.POSITIVE_INFINITY
  ): Promise<T> {
    let isReplaceable = true
    const replaceOnce = (broker: Broker) =>
      afterRunning(isReplaceable ? waitMs + reconnectMs : Number.POSITIVE_INFINITY, () => {
        isReplaceable = false
        broker.abandon()
      })
    return this.#persist(() => this.#askOnce(request, waitMs, replaceOnce))
  }

  async #askOnce<T>(
    request: (connection: Connection) => Promise<T>,
    waitMs: number,
    watch: (broker: Broker) => () => void
  ): Promise<T> {
    const { brokers } = this.#cluster
    const node = this.#node ?? (await this.#find())
    if (this.#isClosed) throw closedError()
    const broker = brokers.at(node)
    const dueMs = performance.now() + waitMs + SILENCE_MS / 2
    const cancel = watch(broker)
    this.#node = node
    try {
      return await whileSilent(broker.connection().then(request), async isWaiting => {
        if (performance.now() < dueMs) return
        const current = await this.#find()
        if (isWaiting() && brokers.at(current) !== broker) broker.abandon()
      })
    } catch (error) {
      if (mayPass(error) && !hasMeaning(error, 'busy')) this.#node = undefined
      throw error
    } finally {
      cancel()
    }
  }

  #find(): Promise<Node> {
    return this.#search.run(null, async () => {
      const { brokers, latest } = this.#cluster
      if (this.#isClosed) throw closedError()
      // Without the list of brokers, nobody else could be asked when the bootstrap broker fails.
      if (latest === undefined) await this.#cluster.refresh()
      return await brokers.askAny(connection => askForCoordinator(connection, this.#kind, this.#key))
    })
  }
}

export async function askForCoordinator(
  connection: Connection,
  kind: keyof typeof KEY_TYPES,
  key: string
): Promise<Node> {
  const found = await connection.send(findCoordinator, { key, keyType: KEY_TYPES[kind] }, FIND)
  if (found.errorCode !== ErrorCode.NONE) throw new ResponseError(found.errorCode, `${kind} ${key}`)
  return found
}
