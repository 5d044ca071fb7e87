// Reports how the cluster reacts when a node is stopped or started: how many partitions the node led, when all these
// partitions have a new leader, and when all replicas are in sync again. The remaining nodes are asked over separate
// connections. No command waits for these reports, because some of these events may never happen.

import { pause } from '../../cluster/pause.ts'
import type { LocalCluster } from '../processes/cluster.ts'
import type { NodeProcess } from '../processes/node-process.ts'
import type { ClusterView, Watch } from '../processes/watch.ts'
import { missingMajority, nodeName, say, servingIds } from './output.ts'

const POLL_MS = 10
const POLL_LIMIT_MS = 200
const GIVE_UP_MS = 60_000

/** The reports about one command for one node. */
export class Story {
  readonly #cluster: LocalCluster
  readonly #node: NodeProcess
  readonly #watch: Watch
  #isOver = false

  constructor(cluster: LocalCluster, node: NodeProcess) {
    this.#cluster = cluster
    this.#watch = cluster.watch.another()
    this.#node = node
  }

  /** Ends the reports. Called when the node gets another command, and when the cluster ends. */
  end(): void {
    this.#isOver = true
    this.#watch.close()
  }

  /** Runs a command that takes the node out of service, and prints a line about it. Prints another line when all
   *  partitions of the node have a new leader. */
  async goes(what: string, doIt: () => void): Promise<void> {
    const { nodeId } = this.#node
    const before = await this.#view(null)
    const led = before?.partitions.filter(each => each.leaderId === nodeId).length ?? 0
    const startedAt = performance.now()
    doIt()
    this.#say(` ${what}; it led ${led === 0 ? 'no partition' : `${led} of ${before?.partitions.length} partitions`}`)
    const outage = missingMajority(this.#cluster)
    if (outage !== null && !this.#isOver) say(`has ${outage}`)
    if (led === 0) return this.end()
    const isSo = async () => {
      const view = await this.#view(POLL_LIMIT_MS)
      const others = servingIds(this.#cluster).filter(each => each !== nodeId)
      return view?.partitions.every(each => others.includes(each.leaderId)) ?? false
    }
    void this.#becomes(isSo, startedAt, 'all partitions have a leader again')
  }

  /** Starts the node. Prints a line when the node is ready, and a second line when its replicas are in sync. The node
   *  may need other running nodes to become ready. */
  starts(): void {
    this.#say(' starts')
    this.#node.start().then(
      () => this.returns('is back'),
      // The start fails if a later command has ended the process. That command has printed a line already.
      () => this.end()
    )
  }

  /** Called when a node has restarted or resumed. Prints a line at once, and a second line when the node's replicas are
   *  in sync. A node that was paused during its start has to become ready first. */
  returns(what: string): void {
    const { nodeId } = this.#node
    this.#say(` ${what}`)
    const isInSync = ({ brokers, partitions }: ClusterView) =>
      brokers.includes(nodeId) && partitions.every(each => !each.replicas.includes(nodeId) || each.isr.includes(nodeId))
    // A resumed node responds with the state from before its pause. A majority includes a node that knows what followed.
    const isSo = async () => {
      const views = await Promise.all(this.#places().map(place => this.#watch.view(place)))
      return views.length > this.#cluster.layout.length / 2 && views.every(view => view !== null && isInSync(view))
    }
    this.#node.ready.then(
      () => this.#becomes(isSo, performance.now(), 'all its replicas are in sync'),
      () => this.end()
    )
  }

  /** Prints a line when `isSo` resolves with true. Gives up when no node can respond. */
  async #becomes(isSo: () => Promise<boolean>, startedAt: number, what: string): Promise<void> {
    const end = performance.now() + GIVE_UP_MS
    while (!this.#isOver && this.#places().length > 0) {
      if (await isSo()) {
        this.#say(`: ${what} after ${Math.round(performance.now() - startedAt)} ms`)
        break
      }
      if (performance.now() > end) {
        this.#say(`: not yet after ${GIVE_UP_MS / 1000} s: ${what}; status shows more`)
        break
      }
      await pause(POLL_MS)
    }
    this.end()
  }

  #places() {
    return this.#cluster.places()
  }

  #view(limitMs: number | null): Promise<ClusterView | null> {
    return this.#watch.first(this.#places(), place => this.#watch.view(place, limitMs ?? undefined))
  }

  #say(text: string): void {
    if (!this.#isOver) say(`${nodeName(this.#node.nodeId)}${text}`)
  }
}
