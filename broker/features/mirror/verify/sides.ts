// Reads the partitions that this broker leads from its logs and from the source, for a comparison.
import { EARLIEST, LATEST, READ_COMMITTED, READ_UNCOMMITTED } from '../../../../protocol/constants.ts'
import { ErrorCode } from '../../../../protocol/errors.ts'
import { MoldauError } from '../../../../protocol/failure.ts'
import { groupedBy } from '../../../../protocol/grouped.ts'
import { fetch } from '../../../../protocol/messages/fetch.ts'
import { listOffsets } from '../../../../protocol/messages/list-offsets.ts'
import { BATCH_HEADER_BYTES, baseOffset } from '../../../../protocol/records/batch.ts'
import type { Offset, TopicPartition } from '../../../../protocol/types.ts'
import { pause } from '../../../../storage/files/pause.ts'
import type { Address } from '../../../net/network.ts'
import type { Partition } from '../../../partitions/partition/partition.ts'
import type { Job } from '../../backup/jobs.ts'
import type { OwnTopic } from '../context.ts'
import type { MirrorParts } from '../parts.ts'
import type { Matcher } from '../patterns.ts'
import { copyRules, keepsLonger, type Retention } from '../records/rules.ts'
import { isSameTopic } from '../rounds/topic-plan.ts'
import { mayBeHidden } from '../rounds/topic-settings.ts'
import type { RunningMirror } from '../running.ts'
import type { SourceLink } from '../source/link.ts'
import { describeAt } from '../source/settings.ts'
import { checkAnswer } from '../source/source.ts'
import { committedBatches, type Read } from './committed-batches.ts'
import type { Pair, Side } from './records.ts'

const READ_BYTES = 2 * 1024 * 1024
const THROTTLED_BYTES_MIN = 32 * 1024
const FETCH_WITH_NAMES = 12
const LIST_OFFSETS_UP_TO = 7
const WAIT_MS = 500
/** A quota delays the requests of several partitions behind each other. */
const FETCH_MS = 120_000
const EMPTY_ANSWERS_MAX = 60

type Bounds = readonly [Offset, Offset]

interface Led {
  readonly own: OwnTopic
  readonly partition: Partition
  /** Of the source's leader. */
  readonly address: Address
}

/** Leaves out the partitions that have no leader at the source. `isWanted` takes names such as orders-0. */
export async function sidesOf(
  running: RunningMirror,
  topics: readonly OwnTopic[],
  isWanted: Matcher,
  job: Job
): Promise<{ pairs: Pair[]; close(): void }> {
  const { parts } = running
  const source = await running.source()
  const led = (await ledAmong(running, topics)).filter(each => isWanted(each.partition.log.name))
  const doubtful = topics.filter(each => mayBeHidden(each.settings)).map(each => each.topic.name)
  const described = await describeAt(source, 'TOPIC', doubtful)
  const listed = await Promise.all(
    Array.from(
      groupedBy(led, each => each.address),
      async ([address, some]) => {
        const wanted = some.map(each => each.partition.topicPartition)
        const bounds = await boundsAt(source.linkTo(address), wanted)
        return {
          address,
          some,
          bounds,
          ends: await offsetsAt(source.linkTo(address), wanted, LATEST, READ_UNCOMMITTED)
        }
      }
    )
  )
  const links = listed.map(each => source.newLink(each.address))
  const rulesOf = copyRules(running)
  const pairs = listed.flatMap(({ some, bounds, ends }, leader) =>
    some.map(
      ({ own, partition }, at): Pair => ({
        name: partition.log.name,
        compacts: partition.log.config.compacts || typeof described.get(own.topic.name) === 'number',
        here: ownSide(parts, partition, job),
        there: sourceSide(running, links[leader]!, partition.topicPartition, bounds[at]!, job),
        hasCaughtUp: () => partition.highWatermark >= ends[at]!,
        hasExpired: offset => hasExpired(parts, links[leader]!, partition, rulesOf(own).sourceRetention, offset)
      })
    )
  )
  return {
    pairs,
    close() {
      for (const link of links) link.close()
    }
  }
}

async function ledAmong(running: RunningMirror, topics: readonly OwnTopic[]): Promise<Led[]> {
  const source = await running.source()
  const metadata = await source.metadata(topics.map(each => each.topic.name))
  const there = new Map(metadata.topics.map(each => [each.name, each]))
  return topics.flatMap(own => {
    const found = there.get(own.topic.name)
    if (!found || !isSameTopic(own, found.topicId)) return []
    return found.partitions.flatMap(({ partitionIndex, leaderId }) => {
      const { partition } = running.parts.partitions.locate(null, own.topic.topicId, partitionIndex)
      const address = source.brokers.get(leaderId)
      return partition && address ? { own, partition, address } : []
    })
  })
}

async function hasExpired(
  { clock }: MirrorParts,
  link: SourceLink,
  partition: Partition,
  there: Retention,
  offset: Offset
): Promise<boolean> {
  // A consumer cannot ask for the size of a log.
  if (there.retentionBytes >= 0 && !keepsLonger(there, partition.log.config)) return true
  const keptFromMs = Math.floor(clock.nowMs() - there.retentionMs)
  if (there.retentionMs < 0 || keptFromMs < 0) return false
  const [firstKept = -1] = await offsetsAt(link, [partition.topicPartition], keptFromMs, READ_UNCOMMITTED)
  return firstKept < 0 || firstKept >= offset
}

function ownSide({ tiering }: MirrorParts, partition: Partition, job: Job): Side {
  const check = (): void => {
    job.check()
    if (!partition.isLeader) throw new MoldauError('ERR_NOT_LEADER', `the leader of ${partition} has changed`)
  }
  const read = async (offset: Offset, upto: Offset): Promise<Read | Offset> => {
    check()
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
    async bounds() {
      check()
      return [partition.logStartOffset, partition.lastStableOffset]
    },
    batches: (from, upto) => committedBatches(offset => read(offset, upto), from, upto)
  }
}

function sourceSide(running: RunningMirror, link: SourceLink, of: TopicPartition, known: Bounds, job: Job): Side {
  const name = `${of.topic}-${of.partition}`
  const bounds = async (isFresh: boolean): Promise<Bounds> => (isFresh ? (await boundsAt(link, [of]))[0]! : known)
  let maxBytes = READ_BYTES
  const read = async (fetchOffset: Offset): Promise<Read | Offset> => {
    const topics = [
      { topic: of.topic, partitions: [{ partition: of.partition, fetchOffset, partitionMaxBytes: READ_BYTES }] }
    ]
    for (let count = 0; count < EMPTY_ANSWERS_MAX;) {
      job.check()
      // If compaction has removed all batches up to an open transaction, only read_uncommitted shows where the gap ends.
      const seeksGapEnd = count === 1
      const isolationLevel = seeksGapEnd ? READ_UNCOMMITTED : READ_COMMITTED
      const request = { maxWaitMs: WAIT_MS, minBytes: 1, maxBytes, isolationLevel, topics }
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
      const bytes = answer?.records
      if (bytes?.length && !seeksGapEnd) return { bytes, aborted: answer?.abortedTransactions ?? [] }
      if (bytes && bytes.length >= BATCH_HEADER_BYTES && baseOffset(bytes, 0) > fetchOffset) return baseOffset(bytes, 0)
      // Kafka sends only an answer that fits into what the copying has left of the quota.
      if (throttleTimeMs > 0 && !bytes?.length) maxBytes = Math.max(THROTTLED_BYTES_MIN, maxBytes / 2)
      else count++
    }
    throw new MoldauError('ERR_TIMEOUT', `the source sends nothing for offset ${fetchOffset} of ${name}`)
  }
  return { bounds, batches: (from, upto) => committedBatches(read, from, upto) }
}

async function boundsAt(link: SourceLink, wanted: readonly TopicPartition[]): Promise<Bounds[]> {
  const [starts, ends] = await Promise.all([offsetsAt(link, wanted, EARLIEST), offsetsAt(link, wanted, LATEST)])
  return starts.map((start, at) => [start, ends[at]!])
}

async function offsetsAt(
  link: SourceLink,
  wanted: readonly TopicPartition[],
  timestamp: number,
  isolationLevel = READ_COMMITTED
): Promise<Offset[]> {
  const topics = Array.from(
    groupedBy(wanted, each => each.topic),
    ([name, some]) => ({ name, partitions: some.map(each => ({ partitionIndex: each.partition, timestamp })) })
  )
  const response = await link.send(
    listOffsets,
    { replicaId: -1, isolationLevel, topics },
    { upTo: LIST_OFFSETS_UP_TO, timeoutMs: FETCH_MS }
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
