// Creates the listed topics, adds partitions and changes the listed settings. Nothing here can lose a record: other
// topics, and settings that are not listed, stay as they are.
import { MoldauError } from '../../../protocol/failure.ts'
import { alterSettings, ofTopic, settingsOf } from '../../remote/configs.ts'
import type { Remote } from '../../remote/remote.ts'
import { type TopicInfo, topicsOf } from '../../remote/topics.ts'
import { plural } from '../quantities.ts'
import { splitChanges } from '../settings.ts'
import { addPartitions, createEach } from '../topics.ts'
import type { Report } from './nodes.ts'
import type { WantedTopic } from './wanted.ts'

export async function applyTopics(remote: Remote, topics: readonly WantedTopic[], report: Report): Promise<void> {
  const existing = new Map((await topicsOf(remote, null)).map(each => [each.name, each]))
  for (const topic of topics) {
    const found = existing.get(topic.name)
    await (found === undefined ? create(remote, topic, report) : change(remote, topic, found, report))
  }
}

function changesOf({ settings = {} }: WantedTopic): ReturnType<typeof splitChanges> {
  const texts = Object.entries(settings).map(([name, value]) => [name, value === null ? null : String(value)])
  return splitChanges(Object.fromEntries(texts))
}

async function create(remote: Remote, topic: WantedTopic, report: Report): Promise<void> {
  const [created] = await createEach(remote, [{ ...topic, settings: changesOf(topic).set }])
  if (created?.error) throw created.error
  report(`created topic ${topic.name}`)
}

async function change(remote: Remote, topic: WantedTopic, { partitions }: TopicInfo, report: Report): Promise<void> {
  const { name, partitions: count = partitions.length, replicas } = topic
  if (count < partitions.length) {
    const why = `topic ${name} has ${plural(partitions.length, 'partition')}, and their number cannot go down to ${count}`
    throw new MoldauError('ERR_REQUEST_FAILED', why)
  }
  const [settings = []] = await settingsOf(remote, [ofTopic(name)])
  const own = new Map(settings.filter(each => each.isSetHere).map(each => [each.name, each.value]))
  const wanted = changesOf(topic)
  const set = wanted.set.filter(each => own.get(each.name) !== each.value)
  const unset = wanted.unset.filter(each => own.has(each))
  if (set.length + unset.length > 0) {
    await alterSettings(remote, ofTopic(name), set, unset)
    report(`changed topic ${name}: ${[...set.map(each => each.name), ...unset].join(', ')}`)
  }
  if (count > partitions.length) {
    await addPartitions(remote, name, count)
    report(`changed topic ${name}: ${count} partitions`)
  }
  const present = partitions[0]?.replicas.length ?? 0
  if (replicas !== undefined && replicas !== present) {
    report(`topic ${name} keeps ${plural(present, 'replica')}: the number ${replicas} applies only to a new topic`)
  }
}
