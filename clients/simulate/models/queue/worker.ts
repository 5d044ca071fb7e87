// A member of a share group (KIP-932), with a share session for each broker. From time to time it leaves or crashes, and
// starts again with a new member id.

import { shareGroupHeartbeat } from '../../../../protocol/messages/share-group-heartbeat.ts'
import { pause } from '../../../../storage/files/pause.ts'
import { byTopic } from '../../checkers/groups/partition-keys.ts'
import { CoordinatorLink } from '../coordinator-link.ts'
import { HEARTBEAT_MS, HeartbeatProtocol, type HeartbeatResult, NOTHING } from '../groups/group-protocol.ts'
import { Stoppable } from '../stoppable.ts'
import { JOBS_TOPIC, QUEUE_GROUP } from './jobs.ts'
import { ShareSession, type WorkerParts } from './share-session.ts'

class ShareProtocol extends HeartbeatProtocol {
  readonly topics = [JOBS_TOPIC]
  protected readonly api = shareGroupHeartbeat

  protected async send(): Promise<HeartbeatResult | null> {
    const response = await this.link.ask(this.api, 1, {
      groupId: QUEUE_GROUP,
      memberId: this.memberId,
      memberEpoch: this.epoch,
      ...this.ifChanged({ subscribedTopicNames: this.topics })
    })
    return response && { ...response, assignment: await this.assignmentOf(response.assignment?.topicPartitions) }
  }
}

export class Worker extends Stoppable {
  readonly name: string
  /** The assigned partitions. */
  partitions: readonly number[] = []
  readonly #o: WorkerParts

  constructor(parts: WorkerParts) {
    super()
    this.#o = parts
    this.name = parts.courier.clientId
  }

  async run(): Promise<void> {
    while (!this.isStopping) await this.#runProcess()
  }

  async #runProcess(): Promise<void> {
    const { courier, fetcher, dice, isCalm } = this.#o
    const { clock, bootstrap } = courier.room
    const link = new CoordinatorLink(courier, QUEUE_GROUP, () => !isCalm() && dice.isOneIn(15))
    const protocol = new ShareProtocol(link, null)
    const sessions = Array.from(bootstrap.keys(), nodeId => new ShareSession(this.#o, nodeId, protocol.memberId))
    const endMs = clock.monotonicMs() + dice.between(1000, 40_000)
    let isOver = false
    const beat = async (): Promise<void> => {
      while (!this.isStopping && (isCalm() || clock.monotonicMs() < endMs)) await this.#beat(protocol)
      isOver = true
    }
    const work = async (session: ShareSession): Promise<void> => {
      while (!isOver) await session.step(this.partitions)
    }
    await Promise.all([beat(), ...sessions.map(work)])
    this.partitions = []
    if (isCalm() || !dice.isOneIn(3)) {
      await Promise.all(sessions.map(session => session.close()))
      await protocol.leave()
    }
    courier.close()
    fetcher.close()
  }

  async #beat(protocol: ShareProtocol): Promise<void> {
    const { courier } = this.#o
    const beat = await protocol.beat(NOTHING)
    if (beat === 'lost') this.partitions = []
    else if (beat !== 'retry') this.partitions = byTopic(beat.active)[0]?.partitions ?? []
    if (this.partitions.some(each => courier.leaderOf(JOBS_TOPIC, each) === null)) await courier.refresh()
    await pause(courier.room.clock, HEARTBEAT_MS)
  }
}
