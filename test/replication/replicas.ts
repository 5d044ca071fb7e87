// Three simulated brokers that crash, are elected and fetch in any order. They run the real code of leaders and
// followers, and their logs are arrays. After every step, three rules are checked: every broker that may be elected has
// synced all committed records; no follower truncates what was committed up to its epoch;
// no offset is used twice in one epoch.
import assert from 'node:assert/strict'
import { ErrorCode } from '../../protocol/errors.ts'
import {
  type FetchPosition,
  type Follower,
  fetchPositionOf,
  follow,
  type Input,
  step
} from '../../replication/follower.ts'
import {
  isStaleBrokerEpoch,
  type Leader,
  type Effect as LeaderEffect,
  type Input as LeaderInput,
  lead,
  step as stepLeader
} from '../../replication/leader.ts'
import { LeaderEpochs } from '../../storage/log/segments/epochs.ts'

interface Item {
  readonly epoch: number
  readonly value: number
}

interface Request {
  readonly by: number
  readonly brokerEpoch: number
  readonly position: FetchPosition
  /** False if the disk of the follower is full. */
  readonly takesRecords: boolean
}

interface Node {
  readonly id: number
  items: Item[]
  synced: number
  epochs: LeaderEpochs
  highWatermark: number
  brokerEpoch: number
  /** The leader epoch in the newest metadata that this node has received. */
  leaderEpoch: number
  leader: Leader | null
  follower: Follower | null
  /** Responses that this node has not received yet. */
  inbox: { input: Input & { kind: 'answered' }; items: Item[] }[]
}

interface Proposal {
  readonly by: number
  readonly effect: LeaderEffect & { kind: 'propose-isr' }
}

export class SimulatedReplicas {
  readonly nodes: Node[]
  nowMs = 0
  #values = 0
  #registrations = 10
  // The controller's decisions.
  leaderId = 1
  leaderEpoch = 1
  partitionEpoch = 1
  isr = [1, 2, 3]
  registered = new Map([
    [1, 1],
    [2, 2],
    [3, 3]
  ])
  proposals: Proposal[] = []
  /** Requests that arrive late. */
  late: Request[] = []
  /** The records that any node has reported as committed, by offset. */
  readonly committed: Item[] = []
  /** For each of them, the leader epoch in which it was committed. */
  readonly #commitEpochs: number[] = []
  readonly #given = new Map<string, number>()

  constructor() {
    this.nodes = [1, 2, 3].map(id => ({
      id,
      items: [],
      synced: 0,
      epochs: new LeaderEpochs(),
      highWatermark: 0,
      brokerEpoch: id,
      leaderEpoch: 0,
      leader: null,
      follower: null,
      inbox: []
    }))
  }

  node(id: number): Node {
    return this.nodes[id - 1]!
  }

  append(node: Node): void {
    if (!node.leader) return
    const item = { epoch: node.leader.leaderEpoch, value: this.#values++ }
    this.#give(node.items.length, item)
    node.items.push(item)
    node.epochs.assign(item.epoch, node.items.length - 1)
    this.stepLeader(node, { kind: 'appended', logEndOffset: node.items.length })
  }

  /** Checks that each offset is used only once in an epoch. */
  #give(offset: number, { epoch, value }: Item): void {
    const key = `${epoch}/${offset}`
    assert.ok(!this.#given.has(key), `offset ${offset} was given twice in epoch ${epoch}`)
    this.#given.set(key, value)
  }

  sync(node: Node, count: number): void {
    node.synced = Math.min(node.items.length, node.synced + count)
    const input = { kind: 'synced', syncedEndOffset: node.synced } as const
    if (node.leader) this.stepLeader(node, input)
    if (node.follower) this.stepFollower(node, input, [])
  }

  stepLeader(node: Node, input: LeaderInput): void {
    if (!node.leader) return
    for (const effect of stepLeader(node.leader, input)) {
      if (effect.kind === 'propose-isr') this.proposals.push({ by: node.id, effect })
      else this.#commit(node, effect.to)
    }
  }

  #commit(node: Node, to: number): void {
    assert.ok(to >= node.highWatermark, 'the high watermark went back')
    node.highWatermark = to
    for (let offset = 0; offset < to; offset++) {
      const item = node.items[offset]!
      this.committed[offset] ??= item
      this.#commitEpochs[offset] ??= node.leaderEpoch
      assert.deepEqual(item, this.committed[offset], `the committed record at ${offset} has changed`)
    }
  }

  stepFollower(node: Node, input: Input, items: readonly Item[]): void {
    const follower = node.follower as Follower
    for (const effect of step(follower, input)) {
      if (effect.kind === 'append') {
        for (const item of items) {
          node.epochs.assign(item.epoch, node.items.length)
          node.items.push(item)
        }
        this.stepFollower(node, { kind: 'appended', log: this.logOf(node) }, [])
      } else if (effect.kind === 'truncate') {
        assert.ok(this.#mayTruncate(node, effect.to), 'committed records were truncated')
        node.items.length = Math.min(node.items.length, effect.to)
        node.synced = Math.min(node.synced, effect.to)
        node.epochs.truncateFromEnd(effect.to)
        this.stepFollower(node, { kind: 'cut', log: this.logOf(node) }, [])
      } else if (effect.kind === 'advance-high-watermark') {
        assert.ok(effect.to <= node.items.length, 'the high watermark is beyond the log')
        this.#commit(node, effect.to)
      } else assert.equal(effect.kind, 'back-off')
    }
  }

  /** Whether a follower may remove all records at and after `from`. A leader that it has not heard of may have committed
   *  some of them without it. `check` fails if the follower is in sync then. */
  #mayTruncate({ items, leaderEpoch }: Node, from: number): boolean {
    const isCommitted = (item: Item, offset: number): boolean =>
      item.value === this.committed[offset]?.value && this.#commitEpochs[offset]! <= leaderEpoch
    return !items.some((item, offset) => offset >= from && isCommitted(item, offset))
  }

  logOf({ items, synced, epochs }: Node) {
    const lastEpoch = epochs.latest?.epoch ?? -1
    return { logStartOffset: 0, logEndOffset: items.length, syncedEndOffset: synced, lastEpoch }
  }

  /** Handles a fetch as broker/handlers/records/fetch.ts does. */
  fetch({ by, position, brokerEpoch, takesRecords }: Request): void {
    const from = this.nodes.find(each => each.leader && each.leader.leaderEpoch === position.leaderEpoch)
    const node = this.node(by)
    const response = (o: Partial<Input & { kind: 'answered' }>, items: Item[] = []): void => {
      if (node.brokerEpoch !== brokerEpoch) return
      const none = { highWatermark: -1, logStartOffset: -1, divergingEpoch: null, ownEnd: null, errorCode: 0 }
      node.inbox.push({ input: { kind: 'answered', position, hasRecords: items.length > 0, ...none, ...o }, items })
    }
    if (!from?.leader || isStaleBrokerEpoch(from.leader, by, brokerEpoch)) {
      response({ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER })
      return
    }
    const highWatermark = from.leader.highWatermark
    if (position.lastFetchedEpoch >= 0) {
      const { leaderEpoch: epoch, endOffset } = from.epochs.endOffsetFor(position.lastFetchedEpoch, from.items.length)
      assert.ok(epoch >= 0)
      if (epoch < position.lastFetchedEpoch || endOffset < position.fetchOffset) {
        response({ divergingEpoch: { epoch, endOffset }, highWatermark })
        return
      }
    }
    assert.ok(position.fetchOffset <= from.items.length)
    this.stepLeader(from, {
      kind: 'fetched',
      by,
      from: position.fetchOffset,
      logStartOffset: 0,
      brokerEpoch,
      nowMs: this.nowMs,
      takesRecords
    })
    const items = from.items.slice(position.fetchOffset, position.fetchOffset + 3)
    response({ highWatermark: from.leader.highWatermark, logStartOffset: 0 }, items)
  }

  take(node: Node): void {
    const next = node.inbox.shift()
    if (!next || !node.follower) return
    const { divergingEpoch } = next.input
    const ownEnd = divergingEpoch && node.epochs.endOffsetFor(divergingEpoch.epoch, node.items.length)
    this.stepFollower(node, { ...next.input, ownEnd }, next.items)
  }

  crash(node: Node): void {
    node.items.length = node.synced
    node.epochs.truncateFromEnd(node.synced)
    node.leader = node.follower = null
    node.highWatermark = Math.min(node.highWatermark, node.synced)
    node.inbox = []
    node.brokerEpoch = ++this.#registrations
    this.registered.set(node.id, node.brokerEpoch)
    // The controller removes a restarted node from the in-sync set, unless the node is the only member. The node loses
    // its leadership in any case.
    if (this.isr.length > 1) this.isr = this.isr.filter(id => id !== node.id)
    this.partitionEpoch++
    if (this.leaderId === node.id) this.elect(this.isr[0]!)
  }

  elect(id: number): void {
    if (!this.isr.includes(id)) return
    this.leaderId = id
    this.leaderEpoch++
    this.partitionEpoch++
  }

  /** Gives the node all decisions of the controller. */
  hear(node: Node): void {
    const { leaderEpoch, leaderId, partitionEpoch, isr, nowMs } = this
    const eligible = new Map(this.registered)
    if (node.leader) this.stepLeader(node, { kind: 'brokers-changed', eligible, nowMs })
    if (node.leaderEpoch === leaderEpoch && node.leader) {
      this.stepLeader(node, { kind: 'isr-decided', isr, partitionEpoch, nowMs })
      return
    }
    if (node.leaderEpoch === leaderEpoch && node.follower) return
    node.leaderEpoch = leaderEpoch
    node.highWatermark = node.leader?.highWatermark ?? node.follower?.highWatermark ?? node.highWatermark
    node.leader = node.follower = null
    if (leaderId === node.id) {
      node.epochs.assign(leaderEpoch, node.items.length)
      node.leader = lead({
        nodeId: node.id,
        leaderEpoch,
        partitionEpoch,
        replicas: [1, 2, 3],
        isr,
        eligible,
        minInsyncReplicas: 1,
        replicaLagTimeMaxMs: 100,
        logStartOffset: 0,
        logEndOffset: node.items.length,
        syncedEndOffset: node.synced,
        highWatermark: node.highWatermark,
        nowMs
      })
      this.stepLeader(node, { kind: 'synced', syncedEndOffset: node.synced })
      return
    }
    node.epochs.truncateFromEnd(node.items.length)
    const { highWatermark } = node
    node.follower = follow({ leaderId, leaderEpoch, log: this.logOf(node), highWatermark })
    node.highWatermark = node.follower.highWatermark
  }

  /** The controller handles a proposal (AlterPartition). It checks the epochs, and for each replica also the broker
   *  epoch that the leader has seen (KIP-903). */
  decide(): void {
    const proposal = this.proposals.shift()
    if (!proposal) return
    const { by, effect } = proposal
    if (effect.leaderEpoch !== this.leaderEpoch || effect.partitionEpoch !== this.partitionEpoch) return
    if (by !== this.leaderId) return
    const stale = effect.isr.some(
      ({ brokerId, brokerEpoch }) => brokerEpoch !== -1 && brokerEpoch !== this.registered.get(brokerId)
    )
    if (stale) {
      const proposedAt = effect.partitionEpoch
      this.stepLeader(this.node(by), { kind: 'isr-refused', proposedAt, nowMs: this.nowMs })
      return
    }
    this.isr = effect.isr.map(each => each.brokerId)
    this.partitionEpoch++
  }

  check(): void {
    for (const id of this.isr) {
      const { items, synced } = this.node(id)
      for (const [offset, item] of this.committed.entries()) {
        assert.ok(offset < synced, `broker ${id} may be elected and lacks ${offset} of ${this.committed.length}`)
        assert.deepEqual(items[offset], item, `broker ${id} may be elected and differs at ${offset}`)
      }
    }
  }
}

export type Move = { what: number; who: number; by: number }

export function perform(cluster: SimulatedReplicas, { what, who, by }: Move): void {
  const node = cluster.node(1 + (who % 3))
  const position = node.follower && fetchPositionOf(node.follower)
  const request = position && { by: node.id, brokerEpoch: node.brokerEpoch, position, takesRecords: by !== 3 }
  switch (what) {
    case 0:
    case 1:
      cluster.append(node)
      return
    case 2:
    case 3:
      cluster.sync(node, 1 + by)
      return
    case 4:
    case 5:
      if (request) cluster.fetch(request)
      return
    case 6:
    case 7:
      cluster.take(node)
      return
    case 8:
      cluster.hear(node)
      return
    case 9:
      cluster.decide()
      return
    case 10:
      if (by === 0) cluster.crash(node)
      else if (by === 1) cluster.elect(node.id)
      return
    case 11:
      cluster.nowMs += by * 30
      cluster.stepLeader(node, { kind: 'ticked', nowMs: cluster.nowMs })
      return
    case 12:
      if (request) cluster.late.push(request)
      return
    default: {
      const request = cluster.late.shift()
      if (request) cluster.fetch(request)
      return
    }
  }
}
