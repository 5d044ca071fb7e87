// The environment of a simulated quorum, modelled on Kafka's RaftEventSimulationTest. A seed determines the whole run.
// The network loses, delays and repeats messages, and can block one direction of a connection. Nodes crash, pause,
// restart and lose their disks. During the faults no invariant may be violated. After the faults the quorum must make
// progress.

import assert from 'node:assert/strict'
import { ErrorCode } from '../../../protocol/errors.ts'
import type { Effect, Input } from '../../../replication/quorum/step.ts'
import { type SeededRandom, seededRandom } from '../../harness/random.ts'
import { Invariants } from './invariants.ts'
import { type FetchAnswer, type FetchRequest, QuorumNode, type Step } from './node.ts'

export interface WorldOptions {
  readonly seed: number
  readonly voters: number
  /** The number of further nodes, which start without a list of voters. */
  readonly observers?: number
  readonly isFormatted: boolean
  readonly step: Step
  /** True if the network has no random faults. */
  readonly isCalm?: boolean
}

interface Event {
  readonly ms: number
  readonly sequence: number
  readonly node: QuorumNode | null
  readonly run: () => void
}

type Answer = Effect & { kind: 'response' }

export class SimulatedQuorum {
  readonly voters: number[]
  readonly nodes: QuorumNode[]
  readonly isFormatted: boolean
  readonly timeouts = { electionMs: 1000, fetchMs: 2000, backoffMaxMs: 1000 }
  readonly step: Step
  readonly invariants = new Invariants(() => this.nodes)
  readonly paused = new Map<QuorumNode, { sinceMs: number; events: Event[] }>()
  readonly cuts = new Set<string>()
  isCalm: boolean
  /** Called for each effect. It can crash nodes at critical moments, for example after a vote, an election or an
   *  advance of the high watermark. */
  onSeen: (node: QuorumNode, effect: Effect) => void = () => {}
  /** The maximum delay of a message if no fault delays it. */
  latencyMs = 3
  /** The maximum number of records in a Fetch response. */
  fetchRecords = 20
  nowMs = 0
  events = 0
  readonly #random: SeededRandom
  #sequence = 0
  #tokens = 0
  #values = 0
  readonly #agenda: Event[] = []
  readonly #waiting = new Map<number, (answer: Answer) => void>()

  constructor({ seed, voters, observers = 0, isFormatted, step, isCalm }: WorldOptions) {
    this.#random = seededRandom(seed)
    this.voters = Array.from({ length: voters }, (_, index) => index + 1)
    this.isFormatted = isFormatted
    this.step = step
    this.isCalm = isCalm ?? false
    this.nodes = Array.from({ length: voters + observers }, (_, index) => new QuorumNode(index + 1, this))
  }

  chance(): number {
    return this.#random.fraction()
  }

  below(limit: number): number {
    return this.#random.below(limit)
  }

  diskMs(): number {
    return !this.isCalm && this.chance() < 0.03 ? this.chance() * 200 : 0.5 + this.chance() * 3
  }

  /** Runs an event of a node after a delay. While the node is paused, the event waits until the node continues. */
  after(ms: number, node: QuorumNode | null, run: () => void): void {
    const event = { ms: this.nowMs + ms, sequence: this.#sequence++, node, run }
    let at = this.#agenda.length
    this.#agenda.push(event)
    while (at > 0) {
      const parent = (at - 1) >> 1
      const above = this.#agenda[parent]!
      if (!isSooner(event, above)) break
      this.#agenda[at] = above
      at = parent
    }
    this.#agenda[at] = event
  }

  runUntil(ms: number): void {
    while ((this.#agenda[0]?.ms ?? Infinity) <= ms) {
      const event = this.#next()
      this.nowMs = event.ms
      this.events++
      const pause = event.node === null ? undefined : this.paused.get(event.node)
      if (pause !== undefined) pause.events.push(event)
      else event.run()
    }
    this.nowMs = ms
  }

  #next(): Event {
    const first = this.#agenda[0]!
    const last = this.#agenda.pop() as Event
    const { length } = this.#agenda
    if (length === 0) return first
    let at = 0
    for (;;) {
      const left = 2 * at + 1
      if (left >= length) break
      const right = left + 1
      const child = right < length && isSooner(this.#agenda[right]!, this.#agenda[left]!) ? right : left
      if (!isSooner(this.#agenda[child]!, last)) break
      this.#agenda[at] = this.#agenda[child]!
      at = child
    }
    this.#agenda[at] = last
    return first
  }

  crash(node: QuorumNode): void {
    this.resume(node)
    if (!node.isUp) return
    const wasLeader = node.leads !== -1
    node.crash()
    if (!wasLeader) return
    // Connections to a process that has ended are reset or refused. So most of the other nodes soon learn that the
    // process has ended.
    for (const other of this.nodes) {
      if (other === node || (!this.isCalm && this.chance() < 0.3)) continue
      // As on a real connection, messages that were already sent arrive before the other node learns that the process
      // has ended.
      this.after((this.isCalm ? 4 : 0) + this.chance() * 5, other, () => {
        if (other.isUp) other.give({ kind: 'hinted', leaderId: node.id })
      })
    }
  }

  pause(node: QuorumNode): void {
    if (!this.paused.has(node)) this.paused.set(node, { sinceMs: this.nowMs, events: [] })
  }

  resume(node: QuorumNode): void {
    const pause = this.paused.get(node)
    if (pause === undefined) return
    this.paused.delete(node)
    const forMs = this.nowMs - pause.sinceMs
    if (node.isUp && this.chance() < 0.5) node.give({ kind: 'stalled', forMs })
    for (const { run } of pause.events) this.after(0, node, run)
  }

  heal(): void {
    this.isCalm = true
    this.cuts.clear()
    for (const node of this.nodes) this.resume(node)
  }

  seen(node: QuorumNode, effect: Effect): void {
    if (!this.isCalm) this.onSeen(node, effect)
  }

  /** Appends a record on every node that considers itself the leader. */
  append(): string[] {
    const leaders = this.nodes.filter(node => node.isUp && node.leads !== -1 && !this.paused.has(node))
    return leaders.map(node => {
      const value = `v${this.#values++} of ${node.id}`
      node.append(value)
      return value
    })
  }

  response(node: QuorumNode, effect: Answer): void {
    const answer = this.#waiting.get(effect.token)
    this.#waiting.delete(effect.token)
    assert(answer, `node ${node.id} answers once`)
    answer(effect)
  }

  sendVote(from: QuorumNode, effect: Effect & { kind: 'send-vote' }): void {
    const { to, epoch, lastOffset, lastOffsetEpoch, isPreVote } = effect
    const directories = { candidateDirectoryId: from.directoryId, voterDirectoryId: from.directoryOf(to) }
    const request = { candidateId: from.id, ...directories, epoch, lastOffset, lastOffsetEpoch, isPreVote }
    const ask = (token: number): Input => ({ kind: 'vote-requested', token, ...request })
    this.#call(from, to, ask, answer => {
      if (answer.isGranted && !isPreVote) this.invariants.votes(this.nodes[to - 1]!, epoch, from.id)
      return { kind: 'vote-answered', from: to, requestEpoch: epoch, isPreVote, ...outcome(answer) }
    })
  }

  sendBegin(from: QuorumNode, { to, epoch }: Effect & { kind: 'send-begin' }): void {
    const voterDirectoryId = from.directoryOf(to)
    const ask = (token: number): Input => ({
      kind: 'begin-requested',
      token,
      voterDirectoryId,
      leaderId: from.id,
      epoch
    })
    this.#call(from, to, ask, answer => ({ kind: 'begin-answered', from: to, ...outcome(answer) }))
  }

  sendEnd(from: QuorumNode, { to, epoch, preferredSuccessors }: Effect & { kind: 'send-end' }): void {
    const request = { leaderId: from.id, epoch, preferredSuccessors }
    const ask = (token: number): Input => ({ kind: 'end-requested', token, ...request })
    this.#call(from, to, ask, answer => ({ kind: 'leader-told', from: to, ...outcome(answer) }))
  }

  search(from: QuorumNode): void {
    const request = {
      by: -1,
      directoryId: '',
      epoch: from.quorum.epoch,
      from: 0,
      lastFetchedEpoch: 0,
      highWatermark: -1
    }
    for (const { id } of this.nodes) {
      this.sendFetch(from, id, request, answer => {
        const told = answer.kind === 'refused' ? { from: -1, leaderId: answer.leaderId } : { from: id, leaderId: id }
        if (told.leaderId !== -1 && told.leaderId !== from.id)
          from.give({ kind: 'leader-told', epoch: answer.epoch, ...told })
      })
    }
  }

  sendFetch(from: QuorumNode, to: number, request: FetchRequest, onAnswer: (answer: FetchAnswer) => void): void {
    const target = this.nodes[to - 1]!
    const { life } = from
    this.#deliver(from, target, () => {
      target.serveFetch(request, answer => {
        this.#deliver(target, from, () => {
          if (from.life === life) onAnswer(answer)
        })
      })
    })
  }

  /** Sends a request and returns the response to the sender. The request may arrive even if the sender's process has
   *  ended, but not if its disk was wiped. The response arrives only if the process that sent the request is still
   *  running. */
  #call(from: QuorumNode, to: number, ask: (token: number) => Input, told: (answer: Answer) => Input): void {
    const target = this.nodes[to - 1]!
    const { life } = from
    this.#deliver(from, target, () => {
      const token = this.#tokens++
      this.#waiting.set(token, answer => {
        if (answer.errorCode !== ErrorCode.NONE && answer.errorCode !== ErrorCode.FENCED_LEADER_EPOCH) return
        const input = told(answer)
        this.#deliver(target, from, () => {
          if (from.life === life) from.give(input)
        })
      })
      target.give(ask(token))
    })
  }

  #deliver(from: QuorumNode, to: QuorumNode, run: () => void): void {
    const { wipes } = from
    const copies = this.isCalm ? 1 : this.chance() < 0.05 ? 0 : this.chance() < 0.05 ? 2 : 1
    for (let copy = 0; copy < copies; copy++) {
      const isSlow = !this.isCalm && this.chance() < 0.04
      this.after(0.2 + this.chance() * (isSlow ? 800 : this.isCalm ? 3 : this.latencyMs), to, () => {
        if (to.isUp && from.wipes === wipes && !this.cuts.has(`${from.id}>${to.id}`)) run()
      })
    }
  }
}

function isSooner(left: Event, right: Event): boolean {
  return left.ms < right.ms || (left.ms === right.ms && left.sequence < right.sequence)
}

function outcome({ epoch, leaderId, isGranted }: Answer): { epoch: number; leaderId: number; isGranted: boolean } {
  return { epoch, leaderId, isGranted }
}
