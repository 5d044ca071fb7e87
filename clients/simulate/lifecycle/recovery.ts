// Waits until the cluster has recovered from an event, and then checks the ledger and that every partition accepts writes.
// The operator helps only where the manual says that a cluster needs help.
import { DEFAULT_REPLICAS } from '../../../protocol/constants.ts'
import { checkWritable, mustBeWritable } from '../checkers/lifecycle/growth.ts'
import { TICK_MS } from '../frame.ts'
import { demand } from '../world/violation.ts'
import type { Life } from './life.ts'

/** How long the operator waits before concluding that the cluster needs help. */
const PATIENCE_MS = 30_000
const WRITE_LIMIT_MS = 60_000
const LOOK_MS = 100
const READ_ATTEMPTS = 20

export class Recovery {
  hasElectedUncleanly = false
  readonly #life: Life
  quorumRecoveries = 0

  constructor(life: Life) {
    this.#life = life
  }

  /** Returns false if the condition does not hold in time. It is too expensive to be evaluated after each event. */
  async waitFor(holds: () => boolean, limitMs: number): Promise<boolean> {
    for (let waitedMs = 0; !holds(); waitedMs += LOOK_MS) {
      if (waitedMs >= limitMs) return false
      await this.#life.frame.advance(LOOK_MS)
    }
    return true
  }

  async expectNodes(): Promise<void> {
    await this.#expect(() => this.#life.fleet.lackOfNodes)
  }

  /** `exposed` are the partitions whose only in-sync replica was on a damaged disk. */
  async complete(exposed: ReadonlySet<string> = new Set()): Promise<void> {
    const { frame, fleet, operator } = this.#life
    if (!(await this.waitFor(() => fleet.lackOfNodes === null, PATIENCE_MS)) && !fleet.isMajority(fleet.intact))
      await this.#recoverQuorum()
    await this.expectNodes()
    const leaderless = () => fleet.partitions.filter(each => each.leader < 0 && exposed.has(each.name))
    if (!(await this.waitFor(() => leaderless().length === 0, PATIENCE_MS))) {
      this.hasElectedUncleanly = true
      await frame.finish('the leaders are elected', operator.electUnclean(leaderless(), fleet.present[0]!))
    }
    await this.#expect(() => fleet.lack)
    fleet.damaged = null
    await this.#checkWrites()
    await this.#audit()
    await this.#addVoters()
  }

  async #expect(lack: () => string | null): Promise<void> {
    const isInTime = await this.waitFor(() => lack() === null, 4 * PATIENCE_MS)
    demand(isInTime, 'progress', () => `${(4 * PATIENCE_MS) / 1000} s after the last event, ${lack()}`)
  }

  /** Follows the guide to a lost majority. */
  async #recoverQuorum(): Promise<void> {
    const { frame, fleet, ledger, operator } = this.#life
    const { damaged, intact, present } = fleet
    demand(
      damaged !== null || fleet.membership.hadThree,
      'stays-writable',
      () => 'a machine has left with the majority'
    )
    await frame.finish('all nodes have stopped', Promise.all(present.map(each => each.shutDown())))
    const isRecovered = await frame.finish('the quorum is recovered', operator.recover(intact))
    demand(isRecovered, 'outlives-one-disk', () => 'no surviving node has the metadata')
    this.quorumRecoveries++
    for (const each of intact) each.boot()
    if (damaged === null) return
    // The guide says to start a lost node with empty directories, which discards what it has acknowledged alone.
    ledger.discard(damaged.id)
    damaged.node.wipe()
    fleet.firstNamesPeers = true
    fleet.updateFiles()
    damaged.boot()
  }

  async #checkWrites(): Promise<void> {
    const { fleet, clients } = this.#life
    const sinceMs = clients.nowMs
    const silent = () => fleet.partitions.filter(each => !clients.hasWrittenSince(each.name, sinceMs))
    await this.waitFor(() => !silent().some(each => mustBeWritable(each, fleet.membership)), WRITE_LIMIT_MS)
    checkWritable(silent(), fleet.membership)
  }

  async #audit(): Promise<void> {
    const { frame, fleet, ledger, clients } = this.#life
    // Below min.insync.replicas, a new leader's high watermark does not reach the newest acknowledged records.
    const stopped = fleet.partitions.filter(each => !mustBeWritable(each, fleet.membership))
    const completeAudit = ledger.beginAudit(stopped.map(each => each.name))
    for (let attempt = 1; ; attempt++) {
      const inCluster = await frame.finish('all records are read', clients.readAll())
      if (inCluster !== null) {
        completeAudit({ inCluster, onDisks: new Set(fleet.present.flatMap(each => [...each.keptMarks()])) })
        return
      }
      demand(attempt < READ_ATTEMPTS, 'progress', () => 'a leader does not return its records')
      await frame.advance(TICK_MS)
    }
  }

  /** A quorum does not add a former voter by itself, as one that a recovery has removed. */
  async #addVoters(): Promise<void> {
    const { frame, fleet, operator } = this.#life
    const { quorum, present } = fleet
    if (quorum?.kraftVersion !== 1 || present.length < DEFAULT_REPLICAS) return
    const observers = present.filter(each => !quorum.voters.includes(each.id))
    for (const machine of observers.slice(0, Math.max(0, DEFAULT_REPLICAS - quorum.voters.length)))
      await frame.finish(`node ${machine.id} votes`, operator.addVoter(machine))
  }
}
