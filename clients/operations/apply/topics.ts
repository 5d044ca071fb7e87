// Creates the listed topics, adds partitions and changes the listed settings. Nothing here can lose a record: other
// topics, and settings that are not listed, stay as they are.

import { ErrorCode } from '../../../protocol/errors.ts'
import { MoldauError } from '../../../protocol/failure.ts'
import type { BrokerId } from '../../../protocol/types.ts'
import { plural } from '../quantities.ts'
import { alterSettings, ofTopic, settingsOf } from '../requests/configs.ts'
import type { Remote } from '../requests/remote.ts'
import { type TopicInfo, topicsOf } from '../requests/topics.ts'
import { retentionLoss } from '../retention-change.ts'
import { splitChanges } from '../settings.ts'
import { addPartitions, createEach } from '../topics.ts'
import { drainedAmong } from './nodes.ts'
import type { Change, Plan } from './plan.ts'
import type { WantedTopic } from './wanted.ts'

/** `brokers` is the list of the same file. */
export async function planTopics(
  remote: Remote,
  topics: readonly WantedTopic[],
  brokers: readonly BrokerId[] = []
): Promise<Plan> {
  const existing = new Map((await topicsOf(remote, null)).map(each => [each.name, each]))
  const changes: Change[] = []
  const notes: string[] = []
  for (const topic of topics) {
    const { name, replicas } = topic
    const found = existing.get(name)
    if (found === undefined) {
      changes.push(creation(remote, topic, brokers))
      continue
    }
    changes.push(...(await newSettings(remote, topic)), ...newPartitions(remote, topic, found))
    const present = found.partitions[0]?.replicas.length ?? 0
    if (replicas !== undefined && replicas !== present) {
      notes.push(
        `topic ${name} keeps ${plural(present, 'replica')}: the number ${replicas} applies only to a new topic`
      )
    }
  }
  return { changes, notes }
}

export function changesOf({ settings = {} }: WantedTopic): ReturnType<typeof splitChanges> {
  const texts = Object.entries(settings).map(([name, value]) => [name, value === null ? null : String(value)])
  return splitChanges(Object.fromEntries(texts))
}

function creation(remote: Remote, topic: WantedTopic, brokers: readonly BrokerId[]): Change {
  const { name, partitions, replicas } = topic
  const settings = changesOf(topic).set
  const details = [
    partitions === undefined ? 'default partitions' : plural(partitions, 'partition'),
    replicas === undefined ? 'default replicas' : plural(replicas, 'replica'),
    ...settings.map(each => `${each.name}=${each.value}`)
  ]
  return {
    intended: [`create topic ${name}: ${details.join(', ')}`],
    done: [`created topic ${name}`],
    async check() {
      const [checked] = await createEach(remote, [{ ...topic, settings }], { validateOnly: true })
      if (!checked?.error) return
      // At this point of a real run, the listed brokers that were drained take replicas again.
      const mayFit =
        checked.error.errorCode === ErrorCode.INVALID_REPLICATION_FACTOR && (replicas ?? 1) <= brokers.length
      if (!mayFit || (await drainedAmong(remote, brokers)).length === 0) throw checked.error
    },
    async make() {
      const [created] = await createEach(remote, [{ ...topic, settings }])
      if (created?.error) throw created.error
    }
  }
}

async function newSettings(remote: Remote, topic: WantedTopic): Promise<Change[]> {
  const { name } = topic
  const [settings = []] = await settingsOf(remote, [ofTopic(name)])
  const own = new Map(settings.filter(each => each.isSetHere).map(each => [each.name, each.value]))
  const wanted = changesOf(topic)
  const set = wanted.set.filter(each => own.get(each.name) !== each.value)
  const unset = wanted.unset.filter(each => own.has(each))
  const all = [...set, ...unset.map(each => ({ name: each, value: 'the default' }))]
  if (all.length === 0) return []
  const loss = await retentionLoss(remote, ofTopic(name), { set, unset })
  const before = (key: string): string => own.get(key) ?? 'the default'
  return [
    {
      intended: all.map(each => `change topic ${name}: ${each.name} from ${before(each.name)} to ${each.value}`),
      done: [`changed topic ${name}: ${all.map(each => each.name).join(', ')}`],
      ...(loss !== null && { loss: loss.text }),
      check: () => alterSettings(remote, ofTopic(name), set, unset, { validateOnly: true }),
      make: () => alterSettings(remote, ofTopic(name), set, unset)
    }
  ]
}

function newPartitions(remote: Remote, topic: WantedTopic, { partitions }: TopicInfo): Change[] {
  const { name, partitions: count = partitions.length } = topic
  if (count < partitions.length) {
    const why = `topic ${name} has ${plural(partitions.length, 'partition')}, and their number cannot go down to ${count}`
    throw new MoldauError('ERR_REQUEST_FAILED', why)
  }
  if (count === partitions.length) return []
  return [
    {
      intended: [`change topic ${name}: from ${partitions.length} to ${count} partitions`],
      done: [`changed topic ${name}: ${count} partitions`],
      check: () => addPartitions(remote, name, count, { validateOnly: true }),
      make: () => addPartitions(remote, name, count)
    }
  ]
}
