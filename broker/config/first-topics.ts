// Topics that a broker creates when it starts, for example `orders:3, payments:6:compact`. The fields of an entry are
// separated by colons: the name, the number of partitions, the number of replicas, a cleanup policy, and settings.
// KAFKA_CREATE_TOPICS of older container images has the same form, but without settings.
import { MoldauError } from '../../protocol/failure.ts'

export interface FirstTopic {
  readonly name: string
  /** -1 stands for the value of num.partitions. */
  readonly partitions: number
  /** -1 stands for the value of default.replication.factor. */
  readonly replicas: number
  readonly settings: ReadonlyMap<string, string>
}

const POLICY = /^(compact|delete)$/
const COUNT = /^[1-9]\d{0,5}$/
const SETTING = /^(?<key>[\w.-]+)=(?<value>.*)$/

/** Parses topics that are separated by commas or lines. `#` begins a comment. If the text is not valid, throws
 *  ERR_CONFIG. The message begins with `origin`, the name of the setting or file. */
export function parseFirstTopics(text: string, origin: string): readonly FirstTopic[] {
  const topics = new Map<string, FirstTopic>()
  const parts = text.replace(/#.*$/gm, '').split(/[,;\n\r]/)
  for (const part of parts.map(each => each.trim()).filter(each => each !== '')) {
    const topic = parseTopic(part, origin)
    if (topics.has(topic.name)) throw new MoldauError('ERR_CONFIG', `${origin}: topic ${topic.name} is listed twice`)
    topics.set(topic.name, topic)
  }
  return [...topics.values()]
}

function parseTopic(text: string, origin: string): FirstTopic {
  const [name = '', ...words] = text.split(':').map(each => each.trim())
  const refuse = (why: string): never => {
    throw new MoldauError('ERR_CONFIG', `${origin}: '${text}' ${why}; write NAME:PARTITIONS, for example orders:3`)
  }
  if (!/^[\w.-]{1,249}$/.test(name)) return refuse('has no valid topic name')
  const counts: number[] = []
  const settings = new Map<string, string>()
  for (const word of words.filter(each => each !== '')) {
    const setting = SETTING.exec(word)?.groups
    if (setting !== undefined) settings.set(setting.key ?? '', setting.value ?? '')
    else if (POLICY.test(word)) settings.set('cleanup.policy', word)
    else if (COUNT.test(word) && counts.length < 2) counts.push(Number(word))
    else return refuse(`has '${word}' where a number, compact, or name=value is expected`)
  }
  const [partitions = -1, replicas = -1] = counts
  return { name, partitions, replicas, settings }
}
