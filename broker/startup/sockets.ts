// The sockets of a broker, and the memory for their requests. Controller listeners open first, because the quorum needs
// them. The ports for clients stay closed until the broker is about to serve: a client whose connection is refused tries
// again or tries another broker, but kafkajs never recovers from a first request without a response. Requests that
// arrive at an open port too early wait at a gate.
import { CLUSTER_NAME } from '../../protocol/acls.ts'
import { isFailure } from '../../protocol/failure.ts'
import type { Files } from '../../storage/files/files.ts'
import { type BoundListener, connectionsPerIp, connectionsWithin } from '../config/broker-settings.ts'
import type { BrokerConfig } from '../config/config.ts'
import type { OnFrame } from '../net/connection.ts'
import { type Endpoint, Listeners } from '../net/listener.ts'
import { MemoryBudget } from '../net/memory/budget.ts'
import { WITHOUT_ACCOUNT } from '../net/memory/responses.ts'
import type { Network } from '../net/network.ts'
import type { Caller } from '../net/request-context.ts'
import type { Role } from '../net/roles.ts'
import { DeferredRequest } from '../net/slot.ts'
import type { Quotas } from '../quotas/quotas.ts'
import type { Clock } from '../runtime/clock.ts'
import type { Logger } from '../runtime/logger.ts'
import type { Authorizer } from '../security/acls/authorizer.ts'
import type { Security } from '../security/security.ts'

interface SocketParts {
  readonly config: BrokerConfig
  readonly clock: Clock
  readonly logger: Logger
  readonly network: Network
  readonly files: Files
}

/** Holds requests back until the broker can handle them. Requests of other controllers have a gate of their own, which
 *  opens earlier because the quorum needs these requests. */
export class Gate {
  #next: OnFrame | null = null
  #opened = (_: OnFrame): void => {}
  readonly opening = new Promise<OnFrame>(resolve => {
    this.#opened = resolve
  })

  open(next: OnFrame): void {
    this.#next = next
    this.#opened(next)
  }

  readonly onFrame: OnFrame = (frame, connection) => {
    if (this.#next !== null) return this.#next(frame, connection)
    // Copy the frame, because it may be in pooled memory that is valid only during this call.
    const kept = Buffer.from(frame)
    return this.opening.then(async next => {
      const response = next(kept, connection)
      return await (response instanceof DeferredRequest ? response.begin(WITHOUT_ACCOUNT) : response)
    })
  }
}

export interface Gates {
  readonly broker: Gate
  readonly controller: Gate
}

export function memoryBudget({ config, clock }: Pick<SocketParts, 'config' | 'clock'>): MemoryBudget {
  return new MemoryBudget({
    clock,
    limitBytes: config.get('moldau.memory.bytes'),
    cacheBytes: config.get('moldau.tail.cache.bytes'),
    maxFrameBytes: config.get('socket.request.max.bytes')
  })
}

export function openListeners(
  { config, clock, logger, network, files }: SocketParts,
  gates: Gates,
  budget: MemoryBudget,
  services: () => { quotas: Quotas; authorizer: Authorizer } | undefined
): Listeners {
  const controllers = new Set(config.listeners.filter(each => each.controller).map(({ name }) => name))
  return new Listeners({
    network,
    clock,
    logger,
    budget,
    onFrame: (frame, connection) =>
      (controllers.has(connection.listenerName) ? gates.controller : gates.broker).onFrame(frame, connection),
    admit: (...connection) => services()?.quotas.admit(...connection) ?? true,
    mayHaveRole(caller, role) {
      const authorizer = services()?.authorizer
      return authorizer === undefined || mayHaveRole(authorizer, caller, role)
    },
    limits: {
      maxFrameBytes: () => config.get('socket.request.max.bytes'),
      maxConnections: name =>
        name === undefined ? config.get('max.connections') : config.ofListener(name, 'max.connections'),
      maxSockets: connectionsWithin(files, logger),
      maxConnectionsPerIp: address => connectionsPerIp(config, address),
      maxIdleMs: () => config.get('connections.max.idle.ms')
    }
  })
}

function mayHaveRole(authorizer: Authorizer, caller: Caller, role: Role): boolean {
  if (role === 'operator' && authorizer.wouldAllow(caller, 'DESCRIBE', 'CLUSTER', CLUSTER_NAME)) return true
  return authorizer.wouldAllow(caller, 'CLUSTER_ACTION', 'CLUSTER', CLUSTER_NAME)
}

export interface Ports {
  readonly bound: readonly BoundListener[]
  /** Opens the ports for clients. Throws ERR_LISTEN if another process has taken one of them during the start. */
  openForClients(): Promise<void>
}

/** Opens the controller listeners, and checks that the other ports are free. Throws ERR_LISTEN. */
export async function listenOn(
  listeners: Listeners,
  { config, security }: { config: BrokerConfig; security: Security },
  gates: Gates
): Promise<Ports> {
  const bound: BoundListener[] = []
  const closed: Endpoint[] = []
  for (const each of config.listeners) {
    const gate = each.controller ? gates.controller : gates.broker
    const endpoint = security.endpointOf(each, gate.opening)
    let { port } = each
    // A port that the system chooses must stay open to be kept. No client knows it yet.
    if (each.controller || port === 0) port = await listeners.listen(endpoint)
    else closed.push(endpoint)
    bound.push({ name: each.name, host: each.host, port, isController: each.controller })
  }
  for (const each of closed) await listeners.check(each)
  const openForClients = async (): Promise<void> => {
    for (const each of closed) await listeners.listen(each)
    const first = closed[0]
    const port = config.get('moldau.second.port')
    if (first === undefined || port === null) return
    await listeners.listen({ ...first, port }).catch(error => isFailure(error, 'ERR_LISTEN') || Promise.reject(error))
  }
  return { bound, openForClients }
}
