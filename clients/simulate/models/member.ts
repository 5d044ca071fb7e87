// A member of a classic consumer group. It finds its coordinator, joins, reads its partitions from the committed
// offsets, commits, and sends heartbeats. It joins again when the coordinator tells it to. Sometimes it leaves the
// group, or stops without leaving.

import { ErrorCode } from '../../../protocol/errors.ts'
import { heartbeat } from '../../../protocol/messages/heartbeat.ts'
import { leaveGroup } from '../../../protocol/messages/leave-group.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import { offsetFetch } from '../../../protocol/messages/offset-fetch.ts'
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Known } from './group.ts'
import { type MemberOptions, type Membership, memberOf } from './joining.ts'
import { fetchOnce } from './reader.ts'
import { Stoppable } from './stoppable.ts'

const VERSIONS = { heartbeat: 4, offsetCommit: 8, offsetFetch: 7, leaveGroup: 4 }
const RESPONSE_TIMEOUT_MS = 4000
const HEARTBEAT_MS = 1500

export class Member extends Stoppable {
  readonly #o: MemberOptions
  /** Number of rebalances that this member has completed. */
  generations = 0

  constructor(options: MemberOptions) {
    super()
    this.#o = options
  }

  async run(): Promise<void> {
    const { courier } = this.#o
    const { clock, random } = courier.room
    let memberId = ''
    while (!this.isStopping) {
      const membership = await memberOf(this.#o, memberId)
      if (membership === null) {
        await pause(clock, 50 + random.below(300))
        continue
      }
      memberId = membership.memberId
      if (membership.generationId < 0) continue
      this.generations++
      const mayStay = await this.#live(membership)
      if (!mayStay) memberId = ''
    }
    courier.close()
  }

  /** Takes part in one generation. Returns false if the member has to join with a new id. */
  async #live(membership: Membership): Promise<boolean> {
    const { random } = this.#o.courier.room
    const positions = await this.#positions(membership)
    if (positions === null) return true
    const generation = { isOver: false, mayStay: true }
    const over = (errorCode: number): void => {
      generation.isOver = true
      if (errorCode === ErrorCode.UNKNOWN_MEMBER_ID || errorCode === ErrorCode.FENCED_INSTANCE_ID) {
        generation.mayStay = false
      }
    }
    const beating = this.#beat(membership, generation, over)
    await Promise.all(
      [...positions].map(([partition, from]) => this.#read(membership, partition, from, generation, over))
    )
    await beating
    // At random, the member leaves the group or stops without leaving it.
    const chance = this.isStopping ? 0 : random.below(12)
    if (chance === 1 || this.isStopping) await this.#leave(membership)
    return generation.mayStay && chance > 1
  }

  async #positions(membership: Membership): Promise<Map<number, Offset> | null> {
    const { courier, group, topic } = this.#o
    const { generationId, memberId, partitions } = membership
    for (const partition of partitions) group.assigned(generationId, partition, memberId)
    const known = new Map(partitions.map(partition => [partition, group.known(partition)]))
    const request = {
      groupId: group.groupId,
      requireStable: true,
      topics: [{ name: topic, partitionIndexes: [...partitions] }]
    }
    if (partitions.length === 0) return new Map()
    const { nodeId } = membership
    const answer = await courier.ask(nodeId, offsetFetch, VERSIONS.offsetFetch, request, RESPONSE_TIMEOUT_MS)
    if (answer.kind !== 'answered' || answer.response.errorCode !== ErrorCode.NONE) return null
    const positions = new Map<number, Offset>()
    // Only the current coordinator is checked strictly. A former coordinator that was paused may return older offsets
    // until it notices that it has been replaced.
    const isPresent = this.#o.isCoordinator(nodeId)
    for (const told of answer.response.topics[0]?.partitions ?? []) {
      if (told.errorCode !== ErrorCode.NONE) return null
      const then = known.get(told.partitionIndex) as Known
      group.told(told.partitionIndex, isPresent ? then : { ...then, since: -1 }, told.committedOffset)
      if (isPresent) group.continued(told.partitionIndex, then, told.committedOffset)
      positions.set(told.partitionIndex, Math.max(0, told.committedOffset))
    }
    return positions
  }

  async #beat(membership: Membership, generation: { isOver: boolean }, over: (code: number) => void): Promise<void> {
    const { courier, group } = this.#o
    const { nodeId, generationId, memberId } = membership
    while (!generation.isOver) {
      await pause(courier.room.clock, HEARTBEAT_MS)
      if (this.isStopping) generation.isOver = true
      if (generation.isOver) return
      const request = { groupId: group.groupId, generationId, memberId }
      const answer = await courier.ask(nodeId, heartbeat, VERSIONS.heartbeat, request, RESPONSE_TIMEOUT_MS)
      if (answer.kind !== 'answered') over(ErrorCode.NONE)
      else if (answer.response.errorCode !== ErrorCode.NONE) over(answer.response.errorCode)
    }
  }

  async #read(
    membership: Membership,
    partition: number,
    from: Offset,
    generation: { isOver: boolean },
    over: (code: number) => void
  ): Promise<void> {
    const { courier, topic, name, ledgers } = this.#o
    const { clock, random } = courier.room
    let position = from
    while (!generation.isOver) {
      const at = { topic, partition, from: position, maxBytes: 500 + random.below(50_000) }
      const next = await fetchOnce(courier, name, ledgers[partition]!, at)
      if (next === null) {
        await pause(clock, 50 + random.below(400))
        await courier.refresh()
      } else if (next > position) {
        position = next
        if (!generation.isOver) await this.#commit(membership, partition, position, over)
      }
    }
  }

  async #commit(
    membership: Membership,
    partition: number,
    offset: Offset,
    over: (code: number) => void
  ): Promise<void> {
    const { courier, group, topic } = this.#o
    const { nodeId, generationId, memberId } = membership
    const position = group.committing(partition, offset)
    const request = {
      groupId: group.groupId,
      generationIdOrMemberEpoch: generationId,
      memberId,
      topics: [
        { name: topic, partitions: [{ partitionIndex: partition, committedOffset: offset, committedMetadata: null }] }
      ]
    }
    const answer = await courier.ask(nodeId, offsetCommit, VERSIONS.offsetCommit, request, RESPONSE_TIMEOUT_MS)
    if (answer.kind !== 'answered') return over(ErrorCode.NONE)
    const errorCode = answer.response.topics[0]?.partitions[0]?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR
    if (errorCode === ErrorCode.NONE) group.committed(position, offset)
    else over(errorCode)
  }

  async #leave({ nodeId, memberId }: Membership): Promise<void> {
    const { courier, group } = this.#o
    const request = { groupId: group.groupId, members: [{ memberId, groupInstanceId: null }] }
    await courier.ask(nodeId, leaveGroup, VERSIONS.leaveGroup, request, RESPONSE_TIMEOUT_MS)
  }
}
