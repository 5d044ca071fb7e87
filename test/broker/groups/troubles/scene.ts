// The group `g` on a topic `t` of two partitions, whose logs are lists of timestamps.
import type { Bounds, Verdict } from '../../../../broker/groups/troubles/facts.ts'
import { encodeAssignment, encodeSubscription } from '../../../../protocol/cluster/consumer-protocol.ts'
import type { TopicPartition } from '../../../../protocol/types.ts'
import { CLIENT, Scene } from '../consumer/consumer-fixture.ts'

const GROUP = { groupId: 'g', groupInstanceId: null }
const JOINING = { ...GROUP, memberId: '', sessionTimeoutMs: 30_000, rebalanceTimeoutMs: 60_000, reason: null }

export class TroubleScene extends Scene {
  /** Of partition 0. */
  logStart = 0
  /** Of the topic `side`, which a test may add. Its only partition has the records of partition 0. */
  isSideCompacted = false
  /** Null stands for a transaction marker. */
  readonly #timestamps: (number | null)[][] = [[], []]
  #assignor = ''
  #members: { memberId: string; generationId: number }[] = []

  static async empty(assignor = 'RoundRobinAssigner'): Promise<TroubleScene> {
    const scene = new TroubleScene()
    scene.#assignor = assignor
    scene.localBounds = each => scene.#boundsOf(each)
    scene.surroundings.setTopic('t', 2)
    scene.settings.initialRebalanceDelayMs = 100
    await scene.start()
    return scene
  }

  /** One member has committed two of the five records of partition 0. */
  static async behind(assignor?: string): Promise<TroubleScene> {
    const scene = await TroubleScene.empty(assignor)
    scene.write(0, 5)
    await scene.join({})
    await scene.commitAt(0, 2)
    return scene
  }

  write(partition: number, length: number, timestamp = this.clock.nowMs()): void {
    this.#timestamps[partition]!.push(...Array.from({ length }, () => timestamp))
  }

  writeMarker(partition: number): void {
    this.#timestamps[partition]!.push(null)
  }

  sendJoin(topics = ['t']) {
    const protocols = [{ name: this.#assignor, metadata: encodeSubscription(0, { topics }) }]
    return this.coordinator.joinGroup({ ...JOINING, protocolType: 'consumer', protocols }, CLIENT)
  }

  /** Fills the empty group with new members. */
  async join(...members: { topics?: string[]; owns?: number[] }[]): Promise<void> {
    const joining = members.map(each => this.sendJoin(each.topics))
    await this.clock.advance(300)
    this.#members = await Promise.all(joining)
    const assignments = members.map(({ topics, owns: partitions = [0, 1] }, index) => ({
      memberId: this.#members[index]!.memberId,
      assignment: encodeAssignment(0, {
        assignedPartitions: [
          { topic: 't', partitions },
          ...(topics?.includes('side') ? [{ topic: 'side', partitions: [0] }] : [])
        ]
      })
    }))
    for (const each of this.#members) {
      await this.done(
        this.coordinator.syncGroup({ ...each, ...GROUP, protocolType: null, protocolName: null, assignments })
      )
    }
  }

  disconnect(): void {
    for (const each of this.#members) this.coordinator.memberDisconnected('g', each.memberId)
  }

  async beat(): Promise<void> {
    for (const each of this.#members) await this.coordinator.heartbeat({ ...each, ...GROUP })
  }

  /** Lets time pass in steps of ten seconds, with heartbeats. */
  async pass(seconds: number): Promise<void> {
    for (let passed = 0; passed < seconds; passed += 10) {
      await this.clock.advance(10_000)
      await this.beat()
    }
  }

  async leave(reason: string | null = null): Promise<void> {
    const members = this.#members.map(({ memberId }) => ({ memberId, groupInstanceId: null, reason }))
    await this.done(this.coordinator.leaveGroup('g', members))
  }

  async commitAt(partition: number, offset: number, committedMetadata = ''): Promise<void> {
    const { memberId, generationId } = this.#members[0]!
    const request = this.commitRequest(memberId, generationId, partition, offset)
    Object.assign(request.topics[0]!.partitions[0]!, { committedMetadata })
    await this.done(this.coordinator.commitOffsets(request, 9))
  }

  verdict(): Verdict {
    const examination = this.coordinator.examine('g')!
    const isCompacted = (topic: string): boolean => topic === 'side' && this.isSideCompacted
    for (const { partition, from, end, found } of examination.searches(each => this.#boundsOf(each), isCompacted)) {
      const log = this.#timestamps[partition]!
      const offset = log.findIndex((each, index) => index >= from && each !== null)
      found(offset < 0 ? end : { offset, timestamp: log[offset]! })
    }
    return examination.verdict()
  }

  /** Each trouble as `KIND PARTITION@OFFSET+RECORDS`. */
  troubles(): string {
    const texts = this.verdict().troubles.map(({ kind, partitions }) =>
      [kind, ...partitions.map(each => `${each.partition}@${each.offset}+${each.records}`)].join(' ')
    )
    return texts.join('; ')
  }

  #boundsOf({ partition }: TopicPartition): Bounds {
    return { start: partition === 0 ? this.logStart : 0, end: this.#timestamps[partition]!.length }
  }
}
