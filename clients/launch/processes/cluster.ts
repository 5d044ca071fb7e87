// The broker processes of a local cluster. `moldau dev`, tests, the soak and the benchmark start, stop and kill brokers
// through this file. The code here prints nothing.

import type { Network } from '../../../broker/net/network.ts'
import { pause } from '../../cluster/pause.ts'
import { becomesInSync } from './in-sync.ts'
import type { NodeLayout } from './layout.ts'
import { NodeProcess } from './node-process.ts'
import { type ClusterView, type Place, Watch } from './watch.ts'

export interface LocalClusterOptions {
  readonly nodes: readonly NodeLayout[]
  /** The command line that starts a broker: the Node.js executable, its options, and the program. */
  readonly command: readonly string[]
  /** The network used to ask the nodes of a secured cluster for their state. */
  readonly network?: Network | undefined
  readonly env?: (nodeId: number) => Readonly<Record<string, string>>
  readonly onLine?: (nodeId: number, line: string) => void
  readonly onFailed?: (nodeId: number, reason: string) => void
}

const POLL_MS = 20

export class LocalCluster {
  readonly layout: readonly NodeLayout[]
  readonly watch: Watch
  readonly #processes: ReadonlyMap<number, NodeProcess>

  constructor({ nodes, command, env, onLine, onFailed, network }: LocalClusterOptions) {
    this.layout = nodes
    this.watch = new Watch(network)
    this.#processes = new Map(
      nodes.map(({ nodeId, file, set = [] }) => [
        nodeId,
        new NodeProcess({
          nodeId,
          command,
          file,
          set,
          ...(env === undefined ? {} : { env: env(nodeId) }),
          onLine: line => onLine?.(nodeId, line),
          onFailed: reason => onFailed?.(nodeId, reason)
        })
      ])
    )
    // Kills the brokers when this process exits. If this process is itself killed, the handler does not run, but the
    // brokers notice and exit by themselves.
    process.on('exit', this.#killNow)
  }

  get bootstrap(): string {
    return this.layout.map(({ host, port }) => `${host}:${port}`).join(',')
  }

  get processes(): readonly NodeProcess[] {
    return [...this.#processes.values()]
  }

  process(nodeId: number): NodeProcess {
    const found = this.#processes.get(nodeId)
    if (found === undefined) throw new RangeError(`there is no node ${nodeId}`)
    return found
  }

  has(nodeId: number): boolean {
    return this.#processes.has(nodeId)
  }

  /** Returns the addresses of the nodes that are running and not paused. */
  places(): NodeLayout[] {
    return this.layout.filter(({ nodeId }) => this.process(nodeId).state === 'running')
  }

  /** Starts all nodes. Resolves when every node's metadata lists all nodes. Rejects if a node ends before that. */
  async start(): Promise<void> {
    await Promise.all(this.processes.map(each => each.start()))
    await this.whole()
  }

  /** Waits until every running node reports all running nodes as live. */
  async whole(limitMs = 60_000): Promise<void> {
    const places = this.places()
    const isWhole = async (place: Place) => {
      const view = await this.watch.view(place)
      return view !== null && places.every(({ nodeId }) => view.brokers.includes(nodeId))
    }
    for (const place of places) await until(() => isWhole(place), limitMs, `node ${place.nodeId} to know all brokers`)
  }

  /** Waits until all running nodes report all replicas as in sync. Returns false if that takes too long. */
  inSync(): Promise<boolean> {
    const partitionsAt = async (place: Place) => (await this.watch.view(place))?.partitions ?? null
    return becomesInSync(() => Promise.all(this.places().map(partitionsAt)))
  }

  /** The cluster as the first responding node sees it. */
  view(limitMs?: number): Promise<ClusterView | null> {
    return this.watch.first(this.places(), place => this.watch.view(place, limitMs))
  }

  controller(limitMs?: number): Promise<number | null> {
    return this.watch.first(this.places(), place => this.watch.controller(place, limitMs))
  }

  /** Stops all nodes cleanly. The controller stops last, so that it can move the leaderships of the other nodes. */
  async stop(): Promise<void> {
    for (const each of this.processes) each.resume()
    const last = this.processes.some(each => !each.isDown) ? await this.controller(500) : null
    this.watch.close()
    await Promise.all(this.processes.filter(each => each.nodeId !== last).map(each => each.stop()))
    if (last !== null) await this.process(last).stop()
    process.off('exit', this.#killNow)
  }

  async kill(): Promise<void> {
    this.watch.close()
    await Promise.all(this.processes.map(each => each.kill()))
    process.off('exit', this.#killNow)
  }

  readonly #killNow = (): void => {
    for (const each of this.processes) void each.kill()
  }
}

/** Calls `isSo` repeatedly until it returns true. Rejects after the timeout. */
export async function until(isSo: () => Promise<boolean>, limitMs: number, what: string): Promise<void> {
  const end = performance.now() + limitMs
  while (!(await isSo())) {
    if (performance.now() > end) throw new Error(`waited ${limitMs} ms for ${what}`)
    await pause(POLL_MS)
  }
}
