// Reads the partitions that this broker leads from its logs and from the source, for a comparison.
import { EARLIEST, LATEST } from '../../../protocol/constants.ts'
import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import { groupedBy } from '../../../protocol/grouped.ts'
import { fetch } from '../../../protocol/messages/fetch.ts'
import { listOffsets } from '../../../protocol/messages/list-offsets.ts'
import {
  baseOffset,
  batchesOf,
  checkBatch,
  isControl,
  isTransactional,
  lastOffset,
  producerId,
  recordCount,
  sizeInBytes
} from '../../../protocol/records/batch.ts'
import type { Offset, TopicPartition } from '../../../protocol/types.ts'
import { pause } from '../../../storage/files/pause.ts'
import type { Job } from '../../backup/jobs.ts'
import type { Partition } from '../../partitions/partition/partition.ts'
import type { OwnTopic } from '../context.ts'
import type { MirrorParts } from '../parts.ts'
import { isSameTopic } from '../rounds/topic-plan.ts'
import type { RunningMirror } from '../running.ts'
import type { SourceLink } from '../source/link.ts'
import { checkAnswer } from '../source/source.ts'
import type { Pair, Side } from './records.ts'

const READ_BYTES = 2 * 1024 * 1024
const READ_COMMITTED = 1
const FETCH_WITH_NAMES = 12
const LIST_OFFSETS_UP_TO = 7
const WAIT_MS = 500
/** A quota delays the requests of several partitions behind each other. */
const FETCH_MS = 120_000
const EMPTY_ANSWERS_MAX = 60

interface Read {
  readonly bytes: Buffer
  readonly aborted: readonly { readonly producerId: number; readonly firstOffset: Offset }[]
}

type Bounds = readonly [Offset, Offset]

/** Leaves out the partitions that have no leader at the source. */
export async function sidesOf(
  running: RunningMirror,
  topics: readonly OwnTopic[],
  job: Job
): Promise<{ pairs: Pair[]; close(): void }> {
  const { parts } = running
  const source = await running.source()
  const there = new Map(
    (await source.metadata(topics.map(each => each.topic.name))).topics.map(each => [each.name, each])
  )
  const led = topics.flatMap(own => {
    const found = there.get(own.topic.name)
    return (found && isSameTopic(own, found.topicId) ? found.partitions : []).flatMap(
      ({ partitionIndex, leaderId }) => {
        const { partition } = parts.partitions.locate(null, own.topic.topicId, partitionIndex)
        const address = source.brokers.get(leaderId)
        return partition && address ? { partition, address } : []
      }
    )
  })
  const byLeader = [...groupedBy(led, each => each.address)]
  const bounds = await Promise.all(
    byLeader.map(([address, some]) =>
      boundsAt(
        source.linkTo(address),
        some.map(each => each.partition.topicPartition)
      )
    )
  )
  const links = byLeader.map(([address]) => source.newLink(address))
  const pairs = byLeader.flatMap(([, some], leader) =>
    some.map(({ partition }, at) => ({
      name: partition.log.name,
      compacts: partition.log.config.compacts,
      here: ownSide(parts, partition, job),
      there: sourceSide(running, links[leader]!, partition.topicPartition, bounds[leader]![at]!, job)
    }))
  )
  return {
    pairs,
    close() {
      for (const link of links) link.close()
    }
  }
}

function ownSide({ tiering }: MirrorParts, partition: Partition, job: Job): Side {
  const read = async (offset: Offset, upto: Offset): Promise<Read | Offset> => {
    job.check()
    if (!partition.isLeader) throw new MoldauError('ERR_NOT_LEADER', `the leader of ${partition} has changed`)
    if (offset < partition.logStartOffset) return partition.logStartOffset
    const found = await tiering.reads.readEitherTier(partition, offset, {
      upto,
      maxBytes: READ_BYTES,
      minOneMessage: true
    })
    if (found.records.length === 0) return upto
    return { bytes: Buffer.concat(found.records), aborted: found.aborted ?? partition.log.abortedIn(offset, found) }
  }
  return {
    bounds: async () => [partition.logStartOffset, partition.lastStableOffset],
    batches: (from, upto) => committedBatches(offset => read(offset, upto), from, upto)
  }
}

function sourceSide(running: RunningMirror, link: SourceLink, of: TopicPartition, known: Bounds, job: Job): Side {
  const name = `${of.topic}-${of.partition}`
  const bounds = async (isFresh: boolean): Promise<Bounds> => (isFresh ? (await boundsAt(link, [of]))[0]! : known)
  const read = async (fetchOffset: Offset): Promise<Read | Offset> => {
    const topics = [
      { topic: of.topic, partitions: [{ partition: of.partition, fetchOffset, partitionMaxBytes: READ_BYTES }] }
    ]
    const request = { maxWaitMs: WAIT_MS, minBytes: 1, maxBytes: READ_BYTES, isolationLevel: READ_COMMITTED, topics }
    for (let count = 0; count < EMPTY_ANSWERS_MAX; count++) {
      job.check()
      const { errorCode, responses, throttleTimeMs } = await link.send(fetch, request, {
        upTo: FETCH_WITH_NAMES,
        timeoutMs: FETCH_MS
      })
      const answer = responses[0]?.partitions[0]
      const start = answer?.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE ? (await bounds(true))[0] : -1
      if (start > fetchOffset) return start
      checkAnswer(errorCode || (answer?.errorCode ?? ErrorCode.NONE), name)
      await running.whenRateAllows(answer?.records?.length ?? 0, job)
      if (throttleTimeMs > 0) await pause(running.parts.clock, throttleTimeMs)
      if (answer?.records?.length) return { bytes: answer.records, aborted: answer.abortedTransactions ?? [] }
    }
    throw new MoldauError('ERR_TIMEOUT', `the source sends nothing for offset ${fetchOffset} of ${name}`)
  }
  return { bounds, batches: (from, upto) => committedBatches(read, from, upto) }
}

/** `read` may return a higher offset at which to go on. */
async function* committedBatches(
  read: (offset: Offset) => Promise<Read | Offset>,
  from: Offset,
  upto: Offset
): AsyncGenerator<Buffer, void> {
  for (let offset = from; offset < upto; ) {
    const found = await read(offset)
    if (typeof found === 'number') {
      offset = found
      continue
    }
    const { bytes } = found
    const asked = offset
    const coming = found.aborted.toSorted((a, b) => b.firstOffset - a.firstOffset)
    const aborting = new Set<number>()
    for (const at of batchesOf(bytes)) {
      checkBatch(bytes, at)
      if (baseOffset(bytes, at) >= upto) return
      offset = lastOffset(bytes, at) + 1
      while ((coming.at(-1)?.firstOffset ?? Infinity) < offset) aborting.add(coming.pop()!.producerId)
      if (recordCount(bytes, at) === 0) continue
      if (isControl(bytes, at)) aborting.delete(producerId(bytes, at))
      else if (!isTransactional(bytes, at) || !aborting.has(producerId(bytes, at)))
        yield bytes.subarray(at, at + sizeInBytes(bytes, at))
    }
    if (offset <= asked) throw new MoldauError('ERR_MALFORMED', `no whole batch has arrived for offset ${asked}`)
  }
}

async function boundsAt(link: SourceLink, wanted: readonly TopicPartition[]): Promise<Bounds[]> {
  const list = async (timestamp: number): Promise<Offset[]> => {
    const topics = Array.from(
      groupedBy(wanted, each => each.topic),
      ([name, some]) => ({ name, partitions: some.map(each => ({ partitionIndex: each.partition, timestamp })) })
    )
    const response = await link.send(
      listOffsets,
      { replicaId: -1, isolationLevel: READ_COMMITTED, topics },
      { upTo: LIST_OFFSETS_UP_TO }
    )
    const answers = new Map(
      response.topics.flatMap(({ name, partitions }) =>
        partitions.map(each => [`${name}-${each.partitionIndex}`, each] as const)
      )
    )
    return wanted.map(({ topic, partition }) => {
      const answer = answers.get(`${topic}-${partition}`)
      checkAnswer(answer?.errorCode ?? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, `${topic}-${partition}`)
      return answer!.offset
    })
  }
  const [starts, ends] = await Promise.all([list(EARLIEST), list(LATEST)])
  return starts.map((start, at) => [start, ends[at]!])
}
