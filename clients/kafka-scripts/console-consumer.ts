// kafka-console-consumer: prints the records of a topic, until a number of them is reached or none arrives for a time.
import type { LogRecord } from '../../protocol/records/records.ts'
import { note } from '../commands/base/print.ts'
import { readAsMember } from '../commands/records/consume-group.ts'
import { Delivery } from '../commands/records/delivery.ts'
import { GroupMember } from '../operations/requests/group-member.ts'
import { boundsOf } from '../operations/requests/places.ts'
import { type ReadRecords, readSpans, type Span } from '../operations/requests/reader.ts'
import type { Remote } from '../operations/requests/remote.ts'
import { type Isolation, partitionOf } from '../operations/requests/topics.ts'
import { createOnFirstUse } from '../operations/topics.ts'
import { CONNECTION_FLAGS, clientProperties, withCluster } from './cluster-access.ts'
import { Flags, refuse } from './flags.ts'

const NAMES = {
  withValue: [
    ...CONNECTION_FLAGS,
    'topic',
    'partition',
    'offset',
    'group',
    'max-messages',
    'timeout-ms',
    'isolation-level',
    'command-property',
    'formatter-property'
  ],
  switches: ['from-beginning', 'skip-message-on-error'],
  aliases: {
    'consumer.config': 'command-config',
    'consumer-property': 'command-property',
    property: 'formatter-property'
  }
}
const FORMAT_PROPERTY =
  /^(print\.(timestamp|partition|offset|headers|key|value)|(key|line|headers)\.separator|null\.literal)$/

export async function run(args: readonly string[]): Promise<void> {
  const flags = new Flags(args, NAMES)
  const topic = flags.required('topic')
  const properties = clientProperties(flags)
  const group = flags.one('group') ?? properties.get('group.id')
  if (flags.has('group') && flags.has('partition')) refuse('--group cannot be combined with --partition')
  const isolation = flags.one('isolation-level') ?? properties.get('isolation.level') ?? 'read_uncommitted'
  if (isolation !== 'read_committed' && isolation !== 'read_uncommitted') refuse(`the level ${isolation} is unknown`)
  const isEarliest = flags.has('from-beginning') || properties.get('auto.offset.reset') === 'earliest'
  const offset = flags.one('offset') ?? (isEarliest ? 'earliest' : 'latest')
  if (!/^(earliest|latest|\d{1,15})$/.test(offset)) refuse('--offset is a number, earliest or latest')
  if (flags.has('offset')) flags.required('partition')
  const joined = flags.has('partition') ? undefined : group
  const delivery = new Delivery({
    isBounded: ['max-messages', 'timeout-ms'].some(name => (flags.number(name) ?? -1) >= 0),
    allowsMissing: /^(earliest|latest)$/.test(properties.get('auto.offset.reset') ?? ''),
    remedy: '--command-property auto.offset.reset=earliest',
    group: joined
  })
  const printer = new Printer(flags, delivery)
  await withCluster(flags, async remote => {
    const spans = await spansOf(remote, topic, flags.number('partition'), offset, isolation)
    const options = { isolation, signal: printer.start(), onGap: delivery.onGap } as const
    if (joined !== undefined) {
      const member = await GroupMember.open(remote, joined, [topic])
      return await readAsMember(remote, member, { ...options, spans, isEndless: true, delivery }, printer)
    }
    const reading = readSpans(remote, spans, { ...options, readsAddedPartitions: !flags.has('partition') })
    for await (const read of reading) if (!(await printer.print(read))) return
  })
  note(`Processed a total of ${printer.count} messages`)
  delivery.end()
}

async function spansOf(
  remote: Remote,
  topic: string,
  only: number | undefined,
  offset: string,
  isolation: Isolation
): Promise<Span[]> {
  const info = await createOnFirstUse(remote, topic)
  const partitions = only === undefined ? info.partitions : [partitionOf(info, only)]
  const bounds = await boundsOf(
    remote,
    partitions.map(({ partition }) => ({ topic, partition })),
    isolation
  )
  return bounds.map(({ partition, start, end }) => {
    return {
      topic,
      partition,
      from: offset === 'earliest' ? start : offset === 'latest' ? end : Number(offset),
      to: null
    }
  })
}

class Printer {
  count = 0
  onPrinted: (topic: string, partition: number, nextOffset: number) => void = () => {}
  readonly #delivery: Delivery
  readonly #format: ReadonlyMap<string, string>
  readonly #max: number
  readonly #timeoutMs: number
  #isWriting = false
  #timer: NodeJS.Timeout | undefined

  constructor(flags: Flags, delivery: Delivery) {
    this.#delivery = delivery
    this.#format = flags.pairs('formatter-property')
    for (const [name, value] of this.#format) {
      const isText = name.endsWith('.deserializer') && value.endsWith('.StringDeserializer')
      if (!isText && !FORMAT_PROPERTY.test(name)) refuse(`the property ${name} is not supported`)
    }
    const max = flags.number('max-messages') ?? -1
    this.#max = max < 0 ? Number.POSITIVE_INFINITY : max
    this.#timeoutMs = flags.number('timeout-ms') ?? -1
  }

  /** Returns the signal that ends the reading. As in Kafka, the timeout is not a failure. */
  start(): AbortSignal {
    const idle = new AbortController()
    // A slow reader of the output is no sign that the topic has no more records.
    const onTimeout = (): void => {
      if (!this.#isWriting) idle.abort()
    }
    if (this.#timeoutMs >= 0) this.#timer = setTimeout(onTimeout, Math.min(this.#timeoutMs, 2 ** 31 - 1)).unref()
    if (this.#max === 0) idle.abort()
    return AbortSignal.any([idle.signal, this.#delivery.signal])
  }

  /** Resolves with false when no more records are wanted. */
  async print({ topic, partition, records, nextOffset }: ReadRecords): Promise<boolean> {
    const { output, signal } = this.#delivery
    const wanted = records.slice(0, this.#max - this.count)
    for (const record of wanted) output.add(this.#partsOf(record, partition))
    this.#isWriting = true
    const isWritten = await output.flush(signal)
    this.#isWriting = false
    this.#timer?.refresh()
    if (!isWritten || wanted.length === 0) return false
    this.count += wanted.length
    this.onPrinted(topic, partition, records[wanted.length]?.offset ?? nextOffset)
    return this.count < this.#max
  }

  /** The fields and separators of Kafka's DefaultMessageFormatter. */
  #partsOf({ timestamp, offset, headers, key, value }: LogRecord, partition: number): Uint8Array[] {
    const text = (name: string, usual: string): string => this.#format.get(name) ?? usual
    const none = text('null.literal', 'null')
    const pairs = headers.map(each => `${each.key}:${each.value === null ? none : Buffer.from(each.value)}`)
    const fields = Object.entries({
      timestamp: `CreateTime:${timestamp}`,
      partition: `Partition:${partition}`,
      offset: `Offset:${offset}`,
      headers: pairs.join(text('headers.separator', ',')) || 'NO_HEADERS',
      key: key ?? none,
      value: value ?? none
    }).filter(
      ([name]) =>
        text(`print.${name}`, `${name === 'value'}`)
          .trim()
          .toLowerCase() === 'true'
    )
    const parts = fields.flatMap(([, field]) => [text('key.separator', '\t'), field]).slice(1)
    return [...parts, text('line.separator', '\n')].map(part => (typeof part === 'string' ? Buffer.from(part) : part))
  }
}
