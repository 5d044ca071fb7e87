// Seeks a group twice while its members are running, as `moldau group seek` does. The second seek is sent while the
// members are committing, to test that their commits do not undo the seek.
import { ErrorCode } from '../../../protocol/errors.ts'
import { offsetCommit } from '../../../protocol/messages/offset-commit.ts'
import type { Offset } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Courier } from '../world/courier.ts'
import { CoordinatorLink } from './coordinator-link.ts'
import type { Group } from './group.ts'

const COMMIT_VERSION = 8
const RETRY_MS = 100
const LOOK_MS = 1

export interface MoverOptions {
  readonly courier: Courier
  readonly group: Group
  readonly topic: string
  /** Chooses an offset for each partition. */
  readonly choose: () => readonly Offset[]
}

export async function moveTwice(o: MoverOptions): Promise<void> {
  const first = o.choose()
  await move(o, first)
  const hasCommitted = (): boolean => first.some((offset, partition) => o.group.positionOf(partition).atLeast > offset)
  const { clock } = o.courier.room
  while (!hasCommitted()) await pause(clock, LOOK_MS)
  await move(o, o.choose())
  o.courier.close()
}

async function move(o: MoverOptions, offsets: readonly Offset[]): Promise<void> {
  for (const [partition, offset] of offsets.entries()) o.group.positionOf(partition).seekingTo = offset
  await seek(o.courier, o.group.groupId, o.topic, offsets)
  for (const [partition, offset] of offsets.entries()) o.group.moved(partition, offset)
}

/** Repeats a seek until the coordinator has accepted the offsets of all partitions. */
export async function seek(
  courier: Courier,
  groupId: string,
  topic: string,
  offsets: readonly Offset[]
): Promise<void> {
  const partitions = offsets.map((committedOffset, partitionIndex) => {
    return { partitionIndex, committedOffset, committedMetadata: null }
  })
  const request = { groupId, removeMembers: true, topics: [{ name: topic, partitions }] }
  for (;;) {
    const response = await new CoordinatorLink(courier, groupId).ask(offsetCommit, COMMIT_VERSION, request)
    if (response?.topics[0]?.partitions.every(({ errorCode }) => errorCode === ErrorCode.NONE)) return
    await pause(courier.room.clock, RETRY_MS)
  }
}
