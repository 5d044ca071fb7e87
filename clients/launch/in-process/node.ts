// One broker of a cluster in this process. The broker can be started, killed, paused and stopped cleanly, and started
// again on the same directory. Each run has its own clock, file system and network.
import { type Broker, startBroker } from '../../../broker/broker.ts'
import { loadConfig } from '../../../broker/config/config.ts'
import { HANDLERS } from '../../../broker/handlers/index.ts'
import { nodeNetwork } from '../../../broker/net/network.ts'
import { type Clock, keepingAlive, systemClock, systemRandom } from '../../../broker/runtime/clock.ts'
import type { Logger } from '../../../broker/runtime/logger.ts'
import { withUnixRules } from '../../../storage/files/files-windows.ts'
import { Disk } from './files.ts'
import { clockOf, Incarnation } from './life.ts'
import type { Links } from './links.ts'
import { IncarnationNetwork } from './network.ts'
import type { RequestFaults } from './request-faults.ts'
import { storageFor } from './storage.ts'

export interface NodeOptions {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly dataDirectory: string
  /** Whether the directory is deleted when the cluster stops. */
  readonly isTemporary?: boolean
  /** Settings in the form `key=value`. */
  readonly settings: readonly string[]
  readonly links: Links
  /** The clock for records and group members. */
  readonly dataClock: Clock
  readonly faults: RequestFaults
  readonly logger: Logger
}

export type InProcessState = 'down' | 'starting' | 'running' | 'paused' | 'stopping'

export class InProcessNode {
  readonly nodeId: number
  readonly port: number
  readonly bootstrap: string
  readonly dataDirectory: string
  readonly #options: NodeOptions
  #incarnation: Incarnation | null = null
  #disk: Disk | null = null
  #broker: Broker | null = null
  #state: InProcessState = 'down'
  #released: Promise<void> = Promise.resolve()
  #stopping: Promise<void> = Promise.resolve()

  constructor(options: NodeOptions) {
    this.#options = options
    this.nodeId = options.nodeId
    this.port = options.port
    this.bootstrap = `${options.host}:${options.port}`
    this.dataDirectory = options.dataDirectory
  }

  get state(): InProcessState {
    return this.#state
  }

  /** The broker of the current run, if there is one. */
  get broker(): Broker | null {
    return this.#broker
  }

  /** Resolves when the broker is registered, unfenced and ready for clients. */
  async start(): Promise<void> {
    if (this.#state !== 'down') return
    const { nodeId, links, logger, settings, dataClock, faults, isTemporary } = this.#options
    const { config } = loadConfig({ set: settings, setOrigin: 'settings' })
    const { files, openKeyStore } = storageFor(config, isTemporary ? this.dataDirectory : null)
    this.#state = 'starting'
    const incarnation = new Incarnation()
    const before = this.#released
    const disk = new Disk(incarnation, files, openKeyStore)
    this.#incarnation = incarnation
    this.#disk = disk
    const died = new Promise<never>((_, reject) => {
      incarnation.onEnd(() => reject(new Error(`node ${nodeId} was killed before it was ready`)))
    })
    died.catch(() => {})
    await Promise.race([before, died])
    const starting = startBroker({
      config,
      logger,
      clock: clockOf(incarnation, systemClock),
      dataClock: clockOf(incarnation, dataClock),
      handlers: faults.wrap(HANDLERS),
      random: systemRandom,
      files: withUnixRules(disk.files, clockOf(incarnation, systemClock)),
      network: new IncarnationNetwork(incarnation, nodeId, links, nodeNetwork),
      openKeyStore: disk.openKeyStore,
      onFatal: error => {
        logger.fatal({ err: error, nodeId }, 'broker-failed')
        void this.kill()
      }
    })
    try {
      this.#broker = await Promise.race([starting, died])
    } catch (error) {
      if (!incarnation.isDead) await this.kill()
      throw error
    }
    if (this.#state === 'starting') this.#state = 'running'
  }

  /** Ends the broker as kill -9 does: its sockets are reset, and it does nothing more. Resolves when another run can
   *  open its directory. */
  kill(): Promise<void> {
    const disk = this.#disk
    if (this.#state === 'down' || disk === null) return this.#released
    this.#state = 'down'
    this.#broker?.services.schemaChecks.close()
    const threadEnded = this.#broker?.services.schemas.close()
    this.#broker = null
    this.#incarnation?.end()
    this.#released = Promise.all([this.#released, disk.released(), threadEnded]).then(() => {})
    return this.#released
  }

  /** Pauses the broker as SIGSTOP does: the system keeps its connections open, and the broker does not respond. */
  pause(): void {
    if (this.#state !== 'running') return
    this.#state = 'paused'
    this.#incarnation?.pause()
  }

  resume(): void {
    if (this.#state !== 'paused') return
    this.#state = 'running'
    this.#incarnation?.resume()
  }

  /** Stops the broker cleanly: it moves its leaderships and finishes accepted requests. Resolves when the broker has
   *  ended, even if it is killed during the stop. */
  async stop(): Promise<void> {
    this.resume()
    const broker = this.#broker
    const incarnation = this.#incarnation
    if (this.#state === 'stopping') return await this.#stopping
    if (broker === null || incarnation === null || this.#state !== 'running') return await this.kill()
    this.#state = 'stopping'
    this.#stopping = this.#endInOrder(broker, incarnation)
    await this.#stopping
  }

  async #endInOrder(broker: Broker, incarnation: Incarnation): Promise<void> {
    // If the broker is killed while it stops, the result of the stop does not matter.
    const died = new Promise<void>(resolve => {
      incarnation.onEnd(resolve)
    })
    try {
      await keepingAlive(Promise.race([broker.stop(), died]))
    } finally {
      await (incarnation.isDead ? this.#released : this.kill())
    }
  }
}
