// Supervises one child broker process. Once the broker has been ready, it is restarted whenever it exits.

import type { ParentLink } from '../../../broker/http/parent.ts'
import type { Logger } from '../../../broker/runtime/logger.ts'
import { ProcessLink } from '../../../broker/runtime/process-link.ts'
import { backoffMs } from '../../../protocol/backoff.ts'
import { NodeProcess, type NodeProcessOptions } from '../processes/node-process.ts'

/** The pause before a restart doubles each time the broker fails soon after starting. */
const PAUSE_MIN_MS = 100
const PAUSE_MAX_MS = 30_000

export interface SupervisedOptions extends Pick<NodeProcessOptions, 'nodeId' | 'command' | 'onLine' | 'onPrinted'> {
  readonly logger: Logger
  /** Called with the link to each newly started process. */
  readonly onLink: (link: ParentLink) => void
}

export class Supervised {
  readonly process: NodeProcess
  link: ParentLink | null = null
  /** Null while the process runs, and also if a signal has killed it. */
  exitCode: number | null = null
  readonly #logger: Logger
  #isRestarted = false
  #isStopped = false
  #restart: NodeJS.Timeout | undefined
  #spawnedMs = 0
  #restarts = 0

  constructor(o: SupervisedOptions) {
    this.#logger = o.logger
    this.process = new NodeProcess({
      ...o,
      file: null,
      onSpawned: child => {
        this.#spawnedMs = performance.now()
        this.exitCode = null
        child.once('exit', code => {
          this.exitCode = code
        })
        this.link = new ProcessLink(child)
        o.onLink(this.link)
        o.logger.info({ node: o.nodeId, pid: child.pid }, 'broker-process-started')
      },
      onFailed: reason => this.#restartLater(reason)
    })
  }

  /** Rejects with the broker's error line if the first start fails. */
  async start(): Promise<void> {
    if (this.#isStopped) return
    await this.process.start()
    this.#isRestarted = true
  }

  /** Disables restarts without stopping the running process. */
  release(): void {
    this.#isStopped = true
    clearTimeout(this.#restart)
  }

  #restartLater(reason: string): void {
    if (!this.#isRestarted || this.#isStopped) return
    if (performance.now() - this.#spawnedMs > PAUSE_MAX_MS) this.#restarts = 0
    const pauseMs = backoffMs(++this.#restarts, PAUSE_MIN_MS, PAUSE_MAX_MS)
    this.#logger.error({ node: this.process.nodeId, reason, restartInMs: pauseMs }, 'broker-process-ended')
    // If this start fails, `onFailed` is called again.
    this.#restart = setTimeout(() => this.process.start().catch(() => {}), pauseMs)
  }
}
