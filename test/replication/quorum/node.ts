// One node of the simulated quorum. Its disk can lose data that was not synced. The node calls step() with one input at
// a time, performs the effects in order, and waits for each `store`.

import assert from 'node:assert/strict'
import { ZERO_UUID } from '../../../protocol/types.ts'
import type { StoredVote } from '../../../replication/quorum/state.ts'
import {
  type At,
  createQuorum,
  type Effect,
  highWatermarkForFetch,
  type Input,
  nextDeadlineMs,
  type Quorum
} from '../../../replication/quorum/step.ts'
import { staticVoters, type Voter, VoterHistory, type VoterSet, voterOf } from '../../../replication/quorum/voters.ts'
import type { Entry } from './invariants.ts'
import type { SimulatedQuorum } from './world.ts'

/** The step function is a parameter, so that a test can plant bugs in it. */
export type Step = (quorum: Quorum, input: Input, at: At) => Effect[]

export interface FetchRequest {
  readonly by: number
  readonly directoryId: string
  readonly epoch: number
  readonly from: number
  readonly lastFetchedEpoch: number
  readonly highWatermark: number
}

export type FetchAnswer =
  | { readonly kind: 'refused'; readonly epoch: number; readonly leaderId: number }
  | { readonly kind: 'diverging'; readonly epoch: number; readonly divergingEpoch: number; readonly endOffset: number }
  | {
      readonly kind: 'records'
      readonly epoch: number
      readonly from: number
      readonly entries: readonly Entry[]
      readonly highWatermark: number
    }

export interface Disk {
  log: Entry[]
  syncedEndOffset: number
  stored: StoredVote | null
}

export class QuorumNode {
  readonly id: number
  readonly #world: SimulatedQuorum
  disk: Disk = { log: [], syncedEndOffset: 0, stored: null }
  quorum!: Quorum
  life = 0
  wipes = 0
  isUp = false
  /** True after the disk of this node was lost, until the node is a voter again. */
  isWiped = false
  /** The epoch in which this node leads according to its latest effects, or -1 if it does not lead. */
  leads = -1
  follows: { leaderId: number; epoch: number } | null = null
  seen = { epoch: 0, highWatermark: -1 }
  /** The offset up to which this node's log was compared with the committed records since the node's last start. */
  checked = 0
  /** The highest epoch in which this node has sent a message as a voter. After a restart, it must not return to a lower
   *  epoch. */
  promised = 0
  /** Whether the settings of this node contain the list of initial voters. */
  hasList: boolean
  #voters!: VoterHistory
  #jobs: (() => void)[] = []
  #storing: StoredVote | null = null
  #syncs = 0
  #ticks = 0
  #fetches = 0

  constructor(id: number, world: SimulatedQuorum) {
    this.id = id
    this.#world = world
    this.hasList = world.voters.includes(id)
  }

  get directoryId(): string {
    return `directory ${this.id}.${this.wipes}`
  }

  /** The directory that this node expects another node to have. */
  directoryOf(id: number): string {
    return this.quorum.voterSet.voters.find(each => each.nodeId === id)?.directoryId ?? ZERO_UUID
  }

  start(): void {
    const { id, directoryId } = this
    const { timeouts } = this.#world
    this.life++
    this.isUp = true
    this.#jobs = []
    this.#storing = null
    this.leads = -1
    this.follows = null
    const { stored, log } = this.disk
    this.disk.syncedEndOffset = log.length
    this.#voters = new VoterHistory(this.#configuredVoters())
    this.#readVoters(0)
    const isFormatted = !this.hasList || (this.#world.isFormatted && !this.isWiped)
    const voterSet = this.#voters.latest
    this.quorum = createQuorum({ nodeId: id, directoryId, isController: true, voterSet, timeouts, stored, isFormatted })
    this.seen = { epoch: 0, highWatermark: -1 }
    this.checked = 0
    this.give({ kind: 'started', ...this.#logEnd() })
    assert(this.quorum.epoch >= this.promised, `node ${id} does not return to an epoch before ${this.promised}`)
  }

  /** Simulates a crash. All or some of the data that was not synced is lost. If the quorum state was being written, the
   *  write is lost completely or not at all. */
  crash(): void {
    const { log, syncedEndOffset } = this.disk
    this.isUp = false
    this.life++
    if (this.#storing !== null && this.#world.chance() < 0.5) this.disk.stored = this.#storing
    this.disk.log = log.slice(0, syncedEndOffset + this.#world.below(log.length - syncedEndOffset + 1))
    this.disk.syncedEndOffset = Math.min(syncedEndOffset, this.disk.log.length)
  }

  wipe(): void {
    this.disk = { log: [], syncedEndOffset: 0, stored: null }
    this.promised = 0
    this.wipes++
    this.isWiped = true
  }

  /** Passes an input to step(), as soon as no `store` is in progress. */
  give(input: Input): void {
    this.run(() => this.#take(input))
  }

  run(job: () => void): void {
    this.#jobs.push(job)
    this.#drain()
  }

  append(value: string, voters?: readonly Voter[]): void {
    if (this.leads === -1) return
    this.disk.log.push({ epoch: this.leads, value, voters })
    this.#readVoters(this.disk.log.length - 1)
    if (voters) this.#useVoters()
    this.#appended()
  }

  serveFetch(request: FetchRequest, answer: (answer: FetchAnswer) => void): void {
    this.run(() => {
      const { quorum, disk } = this
      const { epoch, leaderId } = quorum
      if (this.leads === -1 || request.epoch !== epoch) {
        answer({ kind: 'refused', epoch, leaderId })
        return
      }
      const { by, directoryId, from, lastFetchedEpoch, highWatermark } = request
      const endOffset = endOfEpoch(disk.log, lastFetchedEpoch)
      if (from > endOffset || (disk.log[from - 1]?.epoch ?? 0) !== lastFetchedEpoch) {
        this.#take({ kind: 'fetched', by, directoryId, from: -1, highWatermark })
        const divergingEpoch = disk.log[endOffset - 1]?.epoch ?? 0
        answer({ kind: 'diverging', epoch, divergingEpoch, endOffset })
        return
      }
      this.#take({ kind: 'fetched', by, directoryId, from, highWatermark })
      const entries = disk.log.slice(from, from + this.#world.fetchRecords)
      answer({ kind: 'records', epoch, from, entries, highWatermark: highWatermarkForFetch(quorum) })
    })
  }

  #configuredVoters(): VoterSet {
    const ids = this.hasList ? this.#world.voters : []
    return staticVoters(ids.map(id => voterOf(id, ZERO_UUID, [{ name: 'CONTROLLER', host: 'node', port: id }])))
  }

  #readVoters(from: number): void {
    this.disk.log.slice(from).forEach(({ voters }, index) => {
      if (voters) this.#voters.append(voters, from + index + 1)
    })
  }

  #useVoters(): void {
    this.#take({ kind: 'voters-read', voterSet: this.#voters.latest })
  }

  #take(input: Input): void {
    const at = { nowMs: this.#world.nowMs, chance: this.#world.chance() }
    const effects = this.#world.step(this.quorum, input, at)
    this.#world.invariants.steps(this)
    if (!this.quorum.isFresh) this.isWiped = false
    this.#perform(effects)
    this.#armTick()
  }

  #perform(effects: readonly Effect[]): void {
    for (const [index, effect] of effects.entries()) {
      if (effect.kind !== 'store') this.#performOne(effect)
      else {
        this.#store(effect, effects.slice(index + 1))
        return
      }
    }
  }

  #store({ epoch, leaderId, votedId, votedDirectoryId }: Effect & { kind: 'store' }, then: readonly Effect[]): void {
    const { life } = this
    this.#storing = { leaderEpoch: epoch, leaderId, votedId, votedDirectoryId }
    this.#world.after(this.#world.diskMs(), this, () => {
      if (life !== this.life) return
      this.disk.stored = this.#storing
      this.#storing = null
      this.#perform(then)
      this.#armTick()
      this.#drain()
    })
  }

  #drain(): void {
    while (this.#storing === null && this.isUp) {
      const job = this.#jobs.shift()
      if (job === undefined) return
      job()
    }
  }

  #performOne(effect: Exclude<Effect, { kind: 'store' }>): void {
    const { id, quorum } = this
    const { invariants } = this.#world
    if (!quorum.isFresh && 'epoch' in effect && effect.kind !== 'resigned') {
      this.promised = Math.max(this.promised, effect.epoch)
    }
    switch (effect.kind) {
      case 'response':
        this.#world.response(this, effect)
        break
      case 'send-vote':
        if (!effect.isPreVote) invariants.votes(this, effect.epoch, id)
        this.#world.sendVote(this, effect)
        break
      case 'send-begin':
        this.#world.sendBegin(this, effect)
        break
      case 'send-end':
        this.#world.sendEnd(this, effect)
        break
      case 'search':
        this.#world.search(this)
        break
      case 'lead':
        assert.equal(effect.epoch, this.disk.stored?.leaderEpoch, 'the epoch is stored before the node leads')
        invariants.leads(this, effect.epoch)
        this.leads = effect.epoch
        this.follows = null
        this.append(`leader ${id} of epoch ${effect.epoch}`)
        break
      case 'follow':
        this.follows = effect
        this.#fetch()
        break
      case 'unattached':
        this.follows = null
        break
      case 'resigned':
        this.leads = -1
        break
      case 'advance-high-watermark':
        invariants.commits(this, effect.to, this.leads !== -1)
        break
      default:
        effect satisfies never
    }
    this.#world.seen(this, effect)
  }

  #logEnd(): { logEndOffset: number; lastEpoch: number } {
    return { logEndOffset: this.disk.log.length, lastEpoch: this.disk.log.at(-1)?.epoch ?? 0 }
  }

  #appended(): void {
    this.give({ kind: 'appended', ...this.#logEnd() })
    const { life } = this
    const syncedEndOffset = this.disk.log.length
    const sync = ++this.#syncs
    this.#world.after(this.#world.diskMs(), this, () => {
      if (life !== this.life || sync !== this.#syncs) return
      this.disk.syncedEndOffset = syncedEndOffset
      this.give({ kind: 'synced', syncedEndOffset })
      if (this.follows !== null) this.#fetch()
    })
  }

  #truncate(endOffset: number): void {
    assert(endOffset >= this.checked, `node ${this.id} truncates committed records`)
    if (endOffset < this.disk.log.length) this.disk.log.length = endOffset
    this.#voters.truncateTo(this.disk.log.length)
    this.#useVoters()
    this.#syncs++
    this.disk.syncedEndOffset = this.disk.log.length
    this.give({ kind: 'truncated', ...this.#logEnd(), syncedEndOffset: this.disk.syncedEndOffset })
  }

  /** Fetches from the end of the log. The next fetch waits until all records of the log are synced. */
  #fetch(): void {
    const { follows, disk, life } = this
    if (follows === null || disk.syncedEndOffset < disk.log.length) return
    const fetch = ++this.#fetches
    const from = disk.log.length
    const lastFetchedEpoch = disk.log[from - 1]?.epoch ?? 0
    const request = {
      by: this.id,
      directoryId: this.directoryId,
      epoch: follows.epoch,
      from,
      lastFetchedEpoch,
      highWatermark: this.quorum.highWatermark
    }
    const isCurrent = () => life === this.life && fetch === this.#fetches && follows === this.follows
    this.#world.sendFetch(this, follows.leaderId, request, answer => {
      if (isCurrent()) this.run(() => isCurrent() && this.#fetched(follows.leaderId, answer))
    })
    this.#world.after(100, this, () => {
      if (isCurrent()) this.#fetch()
    })
  }

  #fetched(from: number, answer: FetchAnswer): void {
    const { epoch } = answer
    const fetch = ++this.#fetches
    if (answer.kind === 'refused') {
      this.give({ kind: 'leader-told', from, epoch, leaderId: answer.leaderId })
      return
    }
    if (answer.kind === 'diverging') {
      const { divergingEpoch, endOffset } = answer
      this.give({ kind: 'fetch-answered', from, epoch, highWatermark: -1 })
      this.#truncate(Math.min(endOffset, endOfEpoch(this.disk.log, divergingEpoch)))
      this.#fetch()
      return
    }
    this.give({ kind: 'fetch-answered', from, epoch, highWatermark: answer.highWatermark })
    if (answer.entries.length > 0) {
      this.disk.log.push(...answer.entries)
      this.#readVoters(answer.from)
      this.#useVoters()
      this.#appended()
    } else {
      this.#world.after(40, this, () => {
        if (fetch === this.#fetches) this.#fetch()
      })
    }
  }

  #armTick(): void {
    const deadlineMs = nextDeadlineMs(this.quorum)
    const tick = ++this.#ticks
    if (deadlineMs === Infinity) return
    const { life } = this
    this.#world.after(Math.max(0, deadlineMs - this.#world.nowMs), this, () => {
      if (life === this.life && tick === this.#ticks) this.give({ kind: 'ticked' })
    })
  }
}

/** Returns the end offset of the last epoch in the log that is not above `epoch`. */
function endOfEpoch(log: readonly Entry[], epoch: number): number {
  let end = log.length
  while (end > 0 && log[end - 1]!.epoch > epoch) end--
  return end
}
