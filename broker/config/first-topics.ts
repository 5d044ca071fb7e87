// Topics that a broker creates when it starts, for example `orders:3, payments:6:compact`. The fields of an entry are
// separated by colons: the name, the number of partitions, the number of replicas, a cleanup policy, and settings.
// KAFKA_CREATE_TOPICS of older container images has the same form, but without settings.
import { MoldauError } from '../../protocol/failure.ts'
import { settingRefusal } from './settings/table.ts'
import { plainValue } from './units.ts'

export interface FirstTopic {
  readonly name: string
  /** -1 stands for the value of num.partitions. */
  readonly partitions: number
  /** -1 stands for the value of default.replication.factor. */
  readonly replicas: number
  readonly settings: ReadonlyMap<string, string>
}

const POLICY = /^(compact|delete)(,(compact|delete))?$/
const COUNT = /^[1-9]\d{0,5}$/
const NUMBER = /^\d+$/
const SETTING = /^(?<key>[\w.-]+)\s*=\s*(?<value>.*)$/
/** Separators are part of a value inside brackets, as for kafka-configs, or inside quotes. */
const ENCLOSED = /^\[.*\]$|^".*"$|^'.*'$/
const ENTRIES = /(?:\[[^\]]*\]|"[^"]*"|'[^']*'|[^,;])+/g
const FIELDS = /(?:\[[^\]]*\]|"[^"]*"|'[^']*'|[^:])+/g
/** Both cleanup policies. Before a number of partitions, the second word is the name of the next topic instead. */
const TWO_POLICIES =
  /(?<=(?::|:\s*cleanup\.policy\s*=)\s*)(compact\s*,\s*delete|delete\s*,\s*compact)(?=\s*(?:$|[,;]|:\s*[\w.-]+\s*=))/g

/** Parses topics that are separated by commas, semicolons or lines. `#` begins a comment. If the text is not valid,
 *  throws ERR_CONFIG. The message begins with `origin`, the name of the setting or file. */
export function parseFirstTopics(text: string, origin: string): readonly FirstTopic[] {
  const topics = new Map<string, FirstTopic>()
  for (const line of text.replace(/#.*$/gm, '').split(/[\n\r]/)) {
    for (const entry of entriesOf(line, origin)) {
      const topic = parseTopic(entry, origin)
      if (topics.has(topic.name)) throw new MoldauError('ERR_CONFIG', `${origin}: topic ${topic.name} is listed twice`)
      topics.set(topic.name, topic)
    }
  }
  return [...topics.values()]
}

/** Refuses an entry that may be meant as a field of the entry before it, as in `orders,3,1`. */
function entriesOf(line: string, origin: string): readonly string[] {
  const found = line.replace(TWO_POLICIES, '[$1]').match(ENTRIES) ?? []
  const entries = found.map(each => each.trim()).filter(each => each !== '')
  for (const [index, entry] of entries.entries()) {
    const before = entries[index - 1]
    if (before === undefined) continue
    const isField = entry === 'compact' || SETTING.test(entry) || (NUMBER.test(entry) && !NUMBER.test(before))
    if (!isField) continue
    const asTopic = SETTING.test(entry) ? '' : `, or '${entry}:' for a topic of that name`
    const advice = `separate the fields of a topic with colons, as in orders:3:1:compact:retention.ms=7d${asTopic}`
    throw new MoldauError('ERR_CONFIG', `${origin}: '${entry}' after '${before}' is not accepted as a topic; ${advice}`)
  }
  return entries
}

function parseTopic(text: string, origin: string): FirstTopic {
  const name = (text.split(':')[0] ?? '').trim()
  const refuse = (why: string): never => {
    throw new MoldauError('ERR_CONFIG', `${origin}: '${text}' ${why}; write NAME:PARTITIONS, for example orders:3`)
  }
  if (!/^[\w.-]{1,249}$/.test(name)) return refuse('has no valid topic name')
  const counts: number[] = []
  const settings = new Map<string, string>()
  const words = (text.match(FIELDS) ?? []).slice(1).map(each => each.trim())
  for (const word of words.filter(each => each !== '')) {
    const { key, value = '' } = SETTING.exec(word)?.groups ?? {}
    if (key !== undefined) settings.set(key, plainValue(key, unwrapped(value)))
    else if (POLICY.test(unwrapped(word))) settings.set('cleanup.policy', unwrapped(word))
    else if (COUNT.test(word) && counts.length < 2) counts.push(Number(word))
    else return refuse(`has '${word}' where a number, compact, or name=value is expected`)
  }
  for (const [key, value] of settings) {
    const refusal = settingRefusal('topic', key, value)
    if (refusal !== null) throw new MoldauError('ERR_CONFIG', `${origin}: topic ${name}: ${refusal}`)
  }
  const [partitions = -1, replicas = -1] = counts
  return { name, partitions, replicas, settings }
}

function unwrapped(value: string): string {
  return ENCLOSED.test(value) ? value.slice(1, -1).replace(/\s+/g, '') : value
}
