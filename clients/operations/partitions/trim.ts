// Deletes the oldest records of partitions by moving their log start offsets (DeleteRecords, KIP-107).

import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { Offset, TopicPartition } from '../../../protocol/types.ts'
import { schemasTopicOf } from '../internal.ts'
import { mirrorsOfTopics } from '../mirror/requests.ts'
import type { Place } from '../ranges.ts'
import { ofTopic, settingsOf } from '../requests/configs.ts'
import { unlessDenied } from '../requests/denied.ts'
import { listedGroups } from '../requests/groups.ts'
import { boundsOf, offsetsOf } from '../requests/places.ts'
import { type Remote, ResponseError } from '../requests/remote.ts'
import { requestTrim } from '../requests/topic-changes.ts'
import { checkWritable, keyOf } from '../requests/topics.ts'
import { commandText } from '../shell-command.ts'
import { partitionsIn, type TopicChoice } from './choice.ts'

export interface Trim extends TopicPartition {
  /** The log start offset before and after. */
  readonly from: Offset
  readonly to: Offset
  readonly end: Offset
}

export interface Unread {
  readonly group: string
  readonly records: number
}

/** Changes nothing. Rejects if one of the partitions cannot be trimmed, so that no other is. */
export async function planTrim(remote: Remote, choices: readonly TopicChoice[], before: Place): Promise<Trim[]> {
  const topics = [...new Set(choices.map(each => each.topic))]
  for (const topic of topics) checkWritable(topic)
  const schemasTopic = await schemasTopicOf(remote)
  if (topics.includes(schemasTopic))
    throw new MoldauError('ERR_REQUEST_FAILED', `topic ${schemasTopic} is internal: a trim would delete schemas`)
  const partitions = await partitionsIn(remote, choices)
  const policies = await unlessDenied(settingsOf(remote, topics.map(ofTopic), ['cleanup.policy']), [])
  const compacted = topics.find((_, index) => policies[index]?.[0]?.value === 'compact')
  if (compacted !== undefined) throw onlyCompacted(compacted)
  const bounds = await boundsOf(remote, partitions)
  const offsets = await offsetsOf(remote, before, bounds)
  // A reader starts at the end for such an offset. Here a mistyped digit would delete everything.
  const shorter = bounds.find(each => before.kind === 'offset' && before.offset > each.end)
  if (shorter !== undefined) {
    const { topic, partition, end } = shorter
    const advice = 'name partitions as in orders:0, or delete all records with --before end'
    throw new MoldauError('ERR_REQUEST_FAILED', `partition ${topic}:${partition} ends at offset ${end}; ${advice}`)
  }
  return bounds.map(({ topic, partition, start, end }, index) => {
    return { topic, partition, from: start, to: offsets[index]!, end }
  })
}

function onlyCompacted(topic: string): MoldauError {
  const advice = commandText(
    ['topic', 'alter'],
    [topic],
    ['--set', 'cleanup.policy=compact,delete', '--set', 'retention.ms=-1']
  )
  return new MoldauError('ERR_REQUEST_FAILED', `topic ${topic} is only compacted; to allow trimming: ${advice}`)
}

/** Returns the consumer groups that have not read all the records that would go, as far as this user may see them. */
export async function unreadBy(remote: Remote, trims: readonly Trim[]): Promise<readonly Unread[]> {
  const byPartition = new Map(trims.map(each => [keyOf(each), each]))
  const groups = await unlessDenied(listedGroups(remote), [])
  return groups.flatMap(({ group, type, committed }) => {
    if (type === 'share') return []
    const records = committed.reduce((sum, position) => {
      const trim = byPartition.get(keyOf(position))
      return trim === undefined ? sum : sum + Math.max(0, trim.to - Math.max(trim.from, position.offset))
    }, 0)
    return records === 0 ? [] : [{ group, records }]
  })
}

/** Can be repeated, because a log start offset never moves back. */
export async function applyTrim(remote: Remote, trims: readonly Trim[]): Promise<void> {
  const due = trims.filter(each => each.to > each.from).map(each => ({ ...each, offset: each.to }))
  if (due.length === 0) return
  await remote.persist(async () => {
    for (const { topic, partition, errorCode } of await requestTrim(remote, due, 20_000)) {
      if (errorCode === ErrorCode.NONE) continue
      if (errorCode === ErrorCode.POLICY_VIOLATION) throw await policyRefusal(remote, topic)
      throw new ResponseError(errorCode, `topic ${topic}, partition ${partition}`, null, 'DELETE')
    }
  })
}

/** The response has no message that tells the two causes apart. */
async function policyRefusal(remote: Remote, topic: string): Promise<MoldauError> {
  const mirror = (await mirrorsOfTopics(remote)).get(topic)
  if (mirror === undefined) return onlyCompacted(topic)
  const message = `topic ${topic} is read-only; trim it at the source, and mirror ${mirror} follows`
  return new MoldauError('ERR_REQUEST_FAILED', message)
}
