// Reports an option that exists, but not for the call that has got it. kafkajs ignores such an option, so that
// `autoCommit: false` in `kafka.consumer()` still commits. It is no error, because one object may serve several calls.
import type { Logger } from 'kafkajs'
import {
  adminOptionsOf,
  clientOptionsOf,
  consumerOptionsOf,
  producerOptionsOf,
  retryOptionsOf,
  runOptionsOf
} from './option-reading.ts'

const NAMES = {
  'new Kafka()': clientOptionsOf.names,
  'kafka.producer()': producerOptionsOf.names,
  'kafka.consumer()': consumerOptionsOf.names,
  'kafka.admin()': adminOptionsOf.names,
  'consumer.subscribe()': ['topic', 'topics', 'fromBeginning'],
  'consumer.run()': runOptionsOf.names,
  'send()': ['topic', 'messages', 'acks', 'timeout', 'compression'],
  'sendBatch()': ['topicMessages', 'acks', 'timeout', 'compression'],
  'each message': ['key', 'value', 'partition', 'headers', 'timestamp'],
  'the option retry': retryOptionsOf.names
} satisfies Record<string, readonly string[]>

/** Also the objects that no advice names. */
const CHECKED_NAMES: Record<Call, readonly string[]> = {
  ...NAMES,
  'producer.transaction()': [],
  'an entry of topicMessages': ['topic', 'messages'],
  'the option deadLetter': ['topic', 'attempts']
}

type Advised = keyof typeof NAMES
export type Call = Advised | 'producer.transaction()' | 'an entry of topicMessages' | 'the option deadLetter'

/** The names that `moldau/queue` has for options of a consumer. */
const QUEUE_NAMES = new Map([
  ['deadLetters', 'deadLetter'],
  ['attempts', 'deadLetter'],
  ['concurrency', 'partitionsConsumedConcurrently'],
  ['group', 'groupId'],
  ['from', 'fromBeginning'],
  ['isolation', 'readUncommitted']
])

const callsWith = (name: string): Advised[] =>
  (Object.keys(NAMES) as Advised[]).filter(each => NAMES[each].includes(name))

export function warnOfMisplaced(logger: Logger, call: Call, given: object | undefined): void {
  // Not by name, because the configuration objects of some libraries throw for a property that they lack.
  for (const name in given) {
    if (name === 'retry' || name === 'deadLetter')
      warnOfMisplaced(logger, `the option ${name}`, Reflect.get(given, name))
    if (CHECKED_NAMES[call].includes(name)) continue
    const meant = QUEUE_NAMES.get(name) ?? name
    const calls = callsWith(meant)
    if (calls.length > 0 && Reflect.get(given, name) !== undefined)
      logger.warn(`${call} ignores the option ${name}. Set ${meant} in ${calls.join(' or ')}`)
  }
}
